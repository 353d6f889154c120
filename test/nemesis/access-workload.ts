import { setTimeout as delay } from 'node:timers/promises'
import type { AgentProcess } from '../real/agent-process.ts'
import type { Answer, Ask } from '../real/http.ts'
import type { Random } from '../sim/random.ts'
import { until } from '../until.ts'
import type { Nodes, Place } from './nodes.ts'

/** Callers without a token may do what the other workloads do, but not write below `guarded/`. */
const ANONYMOUS = [
  ...['key', 'session', 'agent', 'node', 'service'].map((kind) => `${kind}_prefix "" { policy = "write" }`),
  'operator = "write"',
  'key_prefix "guarded/" { policy = "read" }',
].join('\n')
const WITHIN_MS = 40_000
const PROBE_MS = 50
const TOKEN_MS = 300

/** What happened to access control. */
export interface AccessCounts {
  switches: number
  deleted: number
  /** Writes that had to be refused, and that a node has answered. */
  forbidden: number
}

const put = (body: unknown = {}): Ask => ({ method: 'PUT', body: JSON.stringify(body), timeoutMs: 8000 })

/** Switches access control on in a new cluster, and answers the secret of an operator. */
export async function setUpAccess(nodes: Nodes): Promise<string> {
  const { agent } = (await nodes.leader()).place
  await agent.json('/v1/acl/policy?prepare', put({ Name: 'workloads', Rules: ANONYMOUS }))
  return (await agent.json<{ secret: string }>('/api/v1/access/enable', put({ anonymous: ['workloads'] })))
    .secret
}

/**
 * Makes and deletes tokens, and sends every node writes that are forbidden by then: with the token that was deleted last, or
 * without one after the switch. None of them may ever be in the store.
 */
export class AccessWorkload {
  readonly counts: AccessCounts = { switches: 0, deleted: 0, forbidden: 0 }
  readonly violations = new Set<string>()
  readonly #nodes: Nodes
  readonly #random: Random
  readonly #operator: string
  readonly #prefix: string
  #loops: Promise<void>[] = []
  #isOver = false
  #isOn = true
  #switchAt = 0
  #deletedSecret: string | null = null

  constructor(nodes: Nodes, random: Random, round: string, operator: string) {
    this.#nodes = nodes
    this.#random = random
    this.#operator = operator
    this.#prefix = `guarded/${round}/`
  }

  /** `offMs`: for how long access control is off at first. */
  async start(offMs: number): Promise<void> {
    if (offMs > 0) {
      await this.insist('/api/v1/access/disable', put())
      this.#isOn = false
      this.#switchAt = performance.now() + offMs
    }
    this.#loops = [this.#changeRules(), ...this.#nodes.places.map((place) => this.#probe(place))]
  }

  /** Has access control switched on now, unless it is on. */
  async switchOn(): Promise<void> {
    this.#switchAt = 0
    await until(() => this.#isOn, { within: WITHIN_MS, why: 'access control is on' })
  }

  /** Makes a token that `place` knows. The result deletes it, and tries it on all nodes for the rest of the round. */
  async tokenKnownTo({ agent }: Place): Promise<() => Promise<void>> {
    await this.switchOn()
    const { secret, accessor } = await until(() => this.#newToken(agent), {
      within: WITHIN_MS,
      why: 'a token writes',
    })
    return async () => {
      // An earlier attempt may have deleted it without an answer.
      await until(
        async () =>
          [200, 404].includes((await this.#ask(`/v1/acl/token/${accessor}`, { method: 'DELETE' })).status),
        { within: WITHIN_MS, why: 'the token is deleted' },
      )
      this.counts.deleted++
      this.#loops.push(...this.#nodes.places.map((place) => this.#probe(place, secret)))
    }
  }

  /** Repeats a request of the operator until a node answers 200. */
  insist(path: string, request: Ask = {}): Promise<Answer> {
    return until(() => this.#must(path, request), { within: WITHIN_MS, why: `${path} is answered` })
  }

  /** Ends the load, and leaves access control on. */
  async stop(): Promise<void> {
    try {
      await this.switchOn()
    } finally {
      this.#isOver = true
      await Promise.all(this.#loops)
    }
    // A write without an answer may have been committed too.
    await this.insist(`/v1/kv/${this.#prefix}`, put())
    for (const key of (await this.insist(`/v1/kv/${this.#prefix}?keys`)).json() as string[])
      if (key !== this.#prefix) this.violations.add(`a forbidden write was committed: ${key}`)
  }

  #ask(path: string, request: Ask): Promise<Answer> {
    const headers = { 'x-consul-token': this.#operator }
    return this.#random.pick(this.#nodes.up).agent.ask(path, { ...request, headers })
  }

  async #must(path: string, request: Ask): Promise<Answer> {
    const answer = await this.#ask(path, request)
    if (answer.status !== 200) throw new Error(`${answer.status} ${answer.text}`)
    return answer
  }

  /** The token writes once, so that its later refusals prove something. */
  async #newToken(agent: AgentProcess): Promise<{ secret: string; accessor: string }> {
    const made = await this.#must('/v1/acl/token', put({ Policies: [{ Name: 'global-management' }] }))
    const { SecretID, AccessorID } = made.json() as { SecretID: string; AccessorID: string }
    await agent.json(`/v1/kv/guarded/allowed?token=${SecretID}`, put())
    return { secret: SecretID, accessor: AccessorID }
  }

  async #changeRules(): Promise<void> {
    for (; !this.#isOver; await delay(TOKEN_MS)) {
      await (this.#isOn ? this.#replaceToken() : this.#switchIfDue()).catch(() => {
        // Nothing is concluded from a change that was not confirmed.
      })
    }
  }

  async #switchIfDue(): Promise<void> {
    if (performance.now() < this.#switchAt) return
    const { status, text } = await this.#ask('/api/v1/access/enable', put())
    this.#isOn = status === 200 || text.includes('access control is on')
    if (this.#isOn) this.counts.switches++
  }

  async #replaceToken(): Promise<void> {
    const { secret, accessor } = await this.#newToken(this.#random.pick(this.#nodes.up).agent)
    await this.#must(`/v1/acl/token/${accessor}`, { method: 'DELETE' })
    this.#deletedSecret = secret
    this.counts.deleted++
    await Promise.all(this.#nodes.up.map(({ agent }) => this.#tryWrite(agent, secret)))
  }

  async #probe(place: Place, secret?: string): Promise<void> {
    for (; !this.#isOver; await delay(PROBE_MS)) {
      if (this.#isOn)
        await this.#tryWrite(place.agent, secret ?? (this.#random.chance(0.5) ? this.#deletedSecret : null))
    }
  }

  async #tryWrite(agent: AgentProcess, secret: string | null): Promise<void> {
    const way = this.#random.pick(['fast-path', 'transaction'])
    const Key = `${this.#prefix}${agent.name}/${way}/${secret === null ? 'no-token' : 'deleted-token'}`
    const request = {
      ...put([{ KV: { Verb: 'set', Key } }]),
      headers: secret === null ? {} : { 'x-consul-token': secret },
    }
    const answer = await agent
      .ask(way === 'transaction' ? '/v1/txn' : `/v1/kv/${Key}`, request)
      .catch(() => null)
    if (answer !== null) this.counts.forbidden++
    if (answer?.status === 200) this.violations.add(`a forbidden write was committed: ${Key}`)
  }
}
