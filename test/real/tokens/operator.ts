import { runInProcess } from '../../agent/cli/run.ts'
import { codeBlocks, page, section } from '../../docs/pages.ts'
import type { AgentProcess } from '../agent-process.ts'

/** The rules below a heading of docs/security/policies.md, for a client of this node. */
export function documentedRules(heading: string, node: string): readonly string[] {
  const [block] = codeBlocks(section(page('docs/security/policies.md'), `## ${heading}`))
  if (block === undefined) throw new Error(`there is no policy below ${heading}`)
  return block.code.replaceAll('"n1"', `"${node}"`).trim().split('\n')
}

/** Manages the access control of real agents through the command line. */
export class Operator {
  readonly #agents: readonly AgentProcess[]
  #policies = 0

  constructor(agents: readonly AgentProcess[]) {
    this.#agents = agents
  }

  /** The secret of a new token with these rules. */
  async token(rules: readonly string[]): Promise<string> {
    const name = `policy-${++this.#policies}`
    await this.run(`access policy create ${name} --rules -`, rules.join('\n'))
    return (await this.run(`access token create --policy ${name}`)).trim()
  }

  /** Switches all nodes. The test's own requests carry the operator's token from then on. */
  async turn(action: 'enable' | 'disable'): Promise<void> {
    const { secret, pending } = JSON.parse(await this.run(`access ${action} --json`))
    if (pending.length > 0) throw new Error(`${pending} did not follow`)
    for (const agent of this.#agents) agent.secret = secret ?? agent.secret
  }

  /** The lines of the audit log with these outcomes. Clients hide some failures by trying again. */
  async recorded(...outcomes: readonly string[]): Promise<readonly unknown[]> {
    const lines: unknown[] = []
    for (const outcome of outcomes)
      lines.push(...JSON.parse(await this.run(`audit --outcome ${outcome} --json`)).entries)
    return lines
  }

  /** What a command prints. @throws Error if it fails */
  async run(line: string, input = ''): Promise<string> {
    const [agent] = this.#agents
    const env = {
      CONSTELLATION_HTTP_ADDR: `127.0.0.1:${agent?.ports.http}`,
      CONSTELLATION_HTTP_TOKEN: agent?.secret ?? '',
    }
    const { code, out, err } = await runInProcess(line.split(' '), { env, input })
    if (code !== 0) throw new Error(`${line}: ${err}`)
    return out
  }
}
