import { ApiClient, type ApiResponse } from '../../../agent/cli/api-client.ts'
import { clientTls } from '../../../agent/cli/client-tls.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import type { AgentProcess } from '../agent-process.ts'

/** An agent as root on its host uses it. */
export class Host {
  readonly agent: AgentProcess
  readonly #https: string

  constructor(agent: AgentProcess, https: string) {
    this.#https = https
    this.agent = agent
  }

  /** Runs a command line through the unix socket. Spaces part its words. */
  attempt(line: string): ReturnType<typeof runInProcess> {
    return runInProcess(line.split(' '), {
      env: { CONSTELLATION_HTTP_ADDR: `unix://${this.agent.dataDir}.sock` },
    })
  }

  /** Answers what a command has printed. @throws Error if it fails */
  async run(line: string): Promise<string> {
    const { code, out, err } = await this.attempt(line)
    if (code !== 0) throw new Error(`${line}: ${err}${out}`)
    return out
  }

  /** @throws Error unless the answer is 200 */
  async put(path: string, body: unknown = {}): Promise<void> {
    const { status, text } = await this.agent.ask(path, { method: 'PUT', body: JSON.stringify(body) })
    if (status !== 200) throw new Error(`${path}: ${text}`)
  }

  /** @throws CliError unless the root in `caFile` verifies the agent */
  overHttps(caFile: string, path: string): Promise<ApiResponse> {
    return new ApiClient(`https://${this.#https}`, 'test', clientTls({ caFile }, {}, true)).send(path)
  }

  /** An answer without its log indexes, which no restore keeps. @throws Error unless it is 200 */
  async get(path: string): Promise<unknown> {
    const text = JSON.stringify(await this.agent.json(path))
    return JSON.parse(text, (name, value) => (/^(Create|Modify)Index$/.test(name) ? undefined : value))
  }
}
