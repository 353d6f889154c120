// @long: run by `npm run test:long`

import { randomUUID } from 'node:crypto'
import t, { type Test } from 'tap'
import { clusterTest } from '../cluster.ts'
import { runCommand } from '../command.ts'
import { dig, missingPrograms } from '../dns-tools.ts'
import { type Answer, type Ask, ask } from '../http.ts'
import { startConsul } from '../tokens/consul-server.ts'
import { Operator } from '../tokens/operator.ts'
import { CATCH_ALL, NAMES, STEPS, type Step, TOKENS } from './requests.ts'

/** Indexes differ. Consul 1.7 repeats the headers of a read in the body, and has no `Targets` yet. */
const UNCOMPARED = /^(CreateIndex|ModifyIndex|Index|LastContact|KnownLeader|ConsistencyLevel|Targets)$/

interface Entry {
  readonly Node: { readonly Node: string }
}

/** An agent of either program. */
class Server {
  readonly #at: { readonly port: number; readonly dns: number; readonly secret: string }
  readonly #made = new Map<string, string>()

  constructor(at: { readonly port: number; readonly dns: number; readonly secret: string }) {
    this.#at = at
  }

  async makeTokens(): Promise<void> {
    for (const [name, Rules] of Object.entries(TOKENS)) {
      const SecretID = randomUUID()
      await this.#send({ line: 'PUT acl/policy', body: { Name: name, Rules } })
      await this.#send({ line: 'PUT acl/token', body: { SecretID, Policies: [{ Name: name }] } })
      this.#made.set(name, SecretID)
    }
  }

  /** The answer without what must differ between two clusters. */
  async answer(step: Step): Promise<object> {
    const { status, text, headers } = await this.#send(step)
    if (status !== 200) return { status, text: this.#named(text).slice(0, step.begins?.length) }
    const hasIndex = headers['x-consul-index'] !== undefined
    if (text === '') return { status, hasIndex }
    if (step.line === 'POST query' || step.made)
      this.#made.set(step.made ?? String(this.#made.size), JSON.parse(text).ID)
    const body = JSON.parse(this.#named(text), (key, value) => (UNCOMPARED.test(key) ? undefined : value))
    if (Array.isArray(body)) body.sort((a, b) => a.ID.localeCompare(b.ID))
    // The form of an instance is that of /v1/health/service.
    if (body.Nodes) body.Nodes = body.Nodes.map(({ Node }: Entry) => Node.Node)
    if (!step.isOrdered) body.Nodes?.sort()
    return { status, hasIndex, body }
  }

  /** The code and the answer records. */
  async resolve(name: string, type: string): Promise<readonly string[]> {
    const printed = await dig(
      this.#at.dns,
      `${this.#filled(name)}.consul`,
      type,
      '+noall',
      '+comments',
      '+answer',
    )
    const records = printed.split('\n').filter((line) => /^[^;]/.test(line))
    return [
      /status: (\w+)/.exec(printed)?.[1] ?? printed,
      ...records.map((line) => line.split(/\s+/).slice(1).join(' ')).sort(),
    ]
  }

  #send({ line, body, as }: Step): Promise<Answer> {
    const [method, path] = this.#filled(line).split(' ')
    return ask(this.#at.port, `/v1/${path}`, {
      method: method as Ask['method'],
      headers: { 'x-consul-token': this.#made.get(as ?? '') ?? this.#at.secret },
      body: body === undefined ? undefined : this.#filled(JSON.stringify(body)),
      timeoutMs: 20_000,
    })
  }

  #filled(text: string): string {
    return text.replace(/\{([\w./]+)\}/g, (whole, name) => this.#made.get(name) ?? whole)
  }

  #named(text: string): string {
    return this.#made.entries().reduce((result, [name, id]) => result.replaceAll(id, `{${name}}`), text)
  }
}

async function compare(t: Test, ours: Server, consul: Server, steps: readonly Step[]): Promise<void> {
  for (const step of steps) {
    const [here, there] = await Promise.all([ours.answer(step), consul.answer(step)])
    t.strictSame(here, there, JSON.stringify(step))
  }
}

t.setTimeout(120_000)
const hasConsul = (await runCommand('consul', ['version'])).out.startsWith('Consul v1.7.')
const skip = hasConsul ? missingPrograms({ dig: 'bind9-dnsutils' }) : 'there is no consul 1.7 on the PATH'

clusterTest(
  'prepared queries beside those of a real Consul',
  { nodes: 1, timeoutMs: 115_000, skip },
  async (t, cluster) => {
    await new Operator(cluster.agents).turn('enable')
    const { ports, secret } = cluster.agent('n1')
    const ours = new Server({ port: ports.http, dns: ports.dns, secret: String(secret) })
    const consul = new Server(await startConsul(t, cluster))
    await Promise.all([ours.makeTokens(), consul.makeTokens()])
    await compare(t, ours, consul, STEPS)

    // Consul's DNS reads as the anonymous token, and ours may read the catalog from the start.
    const Policies = [{ Name: 'web' }, { Name: 'db' }]
    await consul.answer({ line: 'PUT acl/token/00000000-0000-0000-0000-000000000002', body: { Policies } })
    for (const name of NAMES) {
      for (const type of ['A', 'AAAA', 'SRV']) {
        const [here, there] = await Promise.all([ours.resolve(name, type), consul.resolve(name, type)])
        t.strictSame(here, there, `${name} ${type}: ${here.join(', ')}`)
      }
    }
    await compare(t, ours, consul, CATCH_ALL)
    t.strictSame(await ours.resolve('db.query', 'A'), ['NOERROR', '0 IN A 192.0.2.5'])
  },
)
