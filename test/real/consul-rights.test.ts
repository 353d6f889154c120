// @long: run by `npm run test:long`

import t from 'tap'
import { NAMED_KINDS } from '../../agent/security/access/caller.ts'
import { ruleText } from '../../agent/security/access/rules/parse.ts'
import { clusterTest } from './cluster.ts'
import { runCommand } from './command.ts'
import { startConsul } from './tokens/consul-server.ts'
import { Operator } from './tokens/operator.ts'
import { PROBES, type Probe, type Request, SET_UP } from './tokens/probes.ts'

const KINDS = [...NAMED_KINDS, 'operator', 'keyring', 'acl']
/** The rights of the tokens that are tried, each on everything of its kind. None includes a later one. */
const CANDIDATES = [
  '',
  ...KINDS.map((kind) => `${kind}:write`),
  'node:write service:write',
  'key:write session:write',
  'agent:write acl:write',
]
/** Where a candidate suffices, this is tried too. */
const onlyReading = (rights: string): string => rights.replaceAll('write', 'read')
const WRITES = 'key "a" { policy = "write" }'
const TEXTS = [
  '',
  '{}',
  'operator = ""\nacl = ""\nkeyring = ""',
  'Operator = "read"',
  'KEY_PREFIX "a" { POLICY = "Write" }',
  'key "A" { policy = "write" }',
  'key "" { policy = "write" }',
  'key a { policy = "list" }',
  '{"key": {"a": {"Policy": "read"}}, "operator": null, "node": []}',
  `${WRITES}\nkey "a" { policy = "read" }`,
  `${WRITES}\nkey "a" { policy = "deny" }`,
  `${WRITES}\nkey_prefix "a" { policy = "deny" }`,
  `${WRITES}\nservice "a" { policy = "read" Intentions = "" }`,
  `${WRITES}\nnamespace_prefix "" { key "a" { policy = "deny" } }`,
  `namespace "default" { ${WRITES} }`,
  `partition "default" { operator = "read" namespace "default" { ${WRITES} } }`,
  'key "a" { policy = "" }',
  'key "a" { polcy = "read" }',
  'key "a" { policy = read }',
  'key "a" {}',
  'key = "read"',
  '{"key": null}',
  'operator = "list"',
  'operator { policy = "read" }',
]

/** An agent of either program, with the secret of its operator. */
class Server {
  readonly #at: { readonly port: number; readonly secret: string }
  readonly #tokens = new Map<string, string>()
  #session = ''

  constructor(at: { readonly port: number; readonly secret: string }) {
    this.#at = at
  }

  async setUp(): Promise<void> {
    for (const request of [...SET_UP, ['PUT session/create'] as const]) await this.#must(request)
    for (const rights of [...CANDIDATES, ...CANDIDATES.map(onlyReading)]) {
      const rules = [...rights.matchAll(/(\w+):(\w+)/g)].map(([, kind = '', level]) =>
        ruleText({ kind, name: '', isPrefix: true, level: level === 'read' ? 'read' : 'write' }),
      )
      this.#tokens.set(rights, await this.#tokenWith(rules.join('\n')))
    }
  }

  /** The smallest of the candidates with which the request is allowed. */
  async enoughFor(probe: Probe): Promise<readonly string[]> {
    const suffices = async (rights: string): Promise<boolean> => {
      const isAllowed = await this.#allows(probe, String(this.#tokens.get(rights)))
      if (isAllowed && probe.undo !== undefined) await this.#must(probe.undo)
      return isAllowed
    }
    const enough: string[] = []
    for (const rights of CANDIDATES) {
      if (!enough.some((smaller) => rights.includes(smaller)) && (await suffices(rights))) enough.push(rights)
    }
    return Array.fromAsync(enough, async (rights) =>
      (await suffices(onlyReading(rights))) ? onlyReading(rights) : rights,
    )
  }

  /** What a token with this policy may do, or that the policy is refused. */
  async effectOf(rules: string): Promise<readonly boolean[] | 'refused'> {
    const secret = await this.#tokenWith(rules).catch(() => null)
    if (secret === null) return 'refused'
    const lines = ['GET kv/a', 'PUT kv/a', 'PUT kv/ab', 'GET operator/raft/configuration']
    return Promise.all(lines.map((line) => this.#allows({ request: [line] }, secret)))
  }

  async #tokenWith(Rules: string): Promise<string> {
    const { ID } = await this.#must(['PUT acl/policy', { Name: crypto.randomUUID(), Rules }])
    return String((await this.#must(['PUT acl/token', { Policies: [{ ID }] }])).SecretID)
  }

  async #allows({ request, shows = '' }: Probe, secret: string): Promise<boolean> {
    const { status, text } = await this.#send(request, secret)
    return (
      status !== 403 &&
      !/Permission denied|keyring denied/.test(text) &&
      text.replace(/\s/g, '').includes(shows)
    )
  }

  async #must(request: Request): Promise<Record<string, unknown>> {
    const { status, text } = await this.#send(request, this.#at.secret)
    if (status !== 200) throw new Error(`${request[0]}: ${text}`)
    const answer = JSON.parse(text || '{}')
    if (request[0] === 'PUT session/create') this.#session = answer.ID
    return answer
  }

  async #send([line, body]: Request, secret: string): Promise<{ status: number; text: string }> {
    const [method = '', path] = line.replace('SESSION', this.#session).split(' ')
    const answer = await fetch(`http://127.0.0.1:${this.#at.port}/v1/${path}`, {
      method,
      headers: { 'x-consul-token': secret },
      body: JSON.stringify(body)?.replace('SESSION', this.#session),
    })
    return { status: answer.status, text: await answer.text() }
  }
}

t.setTimeout(120_000)
const NAME = 'rules and rights beside those of a real Consul'
if (!(await runCommand('consul', ['version'])).out.startsWith('Consul v1.7.')) {
  void t.test(NAME, { skip: 'there is no consul 1.7 on the PATH' }, () => {})
} else {
  clusterTest(NAME, { nodes: 1, timeoutMs: 115_000 }, async (t, cluster) => {
    await new Operator(cluster.agents).turn('enable')
    const { ports, secret } = cluster.agent('n1')
    const ours = new Server({ port: ports.http, secret: String(secret) })
    const consul = new Server(await startConsul(t, cluster))
    await Promise.all([ours.setUp(), consul.setUp()])
    for (const text of TEXTS) t.strictSame(await ours.effectOf(text), await consul.effectOf(text), text)
    for (const probe of PROBES) {
      const [here, there] = await Promise.all([ours.enoughFor(probe), consul.enoughFor(probe)])
      const title = `${JSON.stringify(probe.request)} needs [${here}], in Consul [${there}]`
      t.strictSame(here, probe.ours ?? there, title)
      if (there.length === 0) t.fail(`the probe shows nothing: ${title}`)
      if (probe.ours !== undefined) t.strictNotSame(here, there, 'which is a known difference')
    }
  })
}
