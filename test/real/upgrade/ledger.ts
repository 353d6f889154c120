import { setTimeout as delay } from 'node:timers/promises'
import type { AgentProcess } from '../agent-process.ts'

const THINK_MS = 20
const REFUSED_MS = 100

/**
 * A client on every node that never writes a key twice, so that no later write can hide a lost one. Each of its rounds has a
 * write, a transaction, a session with a lock, and reads.
 */
export class Ledger {
  /** Whole rounds by the name of the node. */
  readonly rounds = new Map<string, number>()
  /** Requests that got no answer or an error. */
  readonly failures: string[] = []
  /** Answers that were wrong. */
  readonly problems: string[] = []
  /** Each has its own name as its value. */
  readonly #confirmed: string[] = []
  readonly #clients: readonly Promise<void>[]
  #isStopped = false

  /** Starts at once. `lasting`: a session with a TTL that every round renews. */
  constructor(agents: readonly AgentProcess[], lasting: string) {
    this.#clients = agents.map((agent) => this.#run(agent, lasting))
  }

  get writes(): number {
    return this.#confirmed.length
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#clients)
  }

  /** The wrong answers so far, the confirmed writes that this node lacks, and the transactions of which it has a half. */
  async check(agent: AgentProcess): Promise<readonly string[]> {
    const rows = await agent.json<{ Key: string; Value: string }[]>('/v1/kv/ledger/?recurse&consistent')
    const there = new Set(rows.filter(({ Key, Value }) => Key === atob(Value)).map(({ Key }) => Key))
    const partners = [...there].map((key) => key.replace(/[ab]$/, (half) => (half === 'a' ? 'b' : 'a')))
    const lost = [...this.#confirmed, ...partners].filter((key) => !there.has(key))
    return [...this.problems, ...lost.map((key) => `${key} is lost`)]
  }

  async #run(agent: AgentProcess, lasting: string): Promise<void> {
    for (let round = 0; !this.#isStopped; round++) {
      try {
        await this.#round(agent, `ledger/${agent.name}/${round}`, lasting)
        this.rounds.set(agent.name, (this.rounds.get(agent.name) ?? 0) + 1)
        await delay(THINK_MS)
      } catch (error) {
        this.failures.push(`${agent.name}: ${(error as Error).message}`)
        await delay(REFUSED_MS)
      }
    }
  }

  async #round(agent: AgentProcess, key: string, lasting: string): Promise<void> {
    const put = (path: string, body = '') => agent.json(`/v1/${path}`, { method: 'PUT', body })
    const expect = (holds: unknown, what: string): void => {
      if (holds !== true) this.problems.push(`${key}: ${what}`)
    }
    await put(`session/renew/${lasting}`)
    const latest = this.#confirmed.at(-1)
    if (latest !== undefined) expect((await agent.get(latest)) === latest, `${latest} was not read`)
    expect(await put(`kv/${key}?cas=0`, key), 'the write was refused')
    this.#confirmed.push(key)

    const pair = [`${key}/a`, `${key}/b`]
    const operations = [
      ...pair.map((Key) => ({ Verb: 'set', Key, Value: btoa(Key) })),
      { Verb: 'get', Key: key },
    ]
    const { Results } = await put('txn', JSON.stringify(operations.map((KV) => ({ KV }))))
    this.#confirmed.push(...pair)
    expect(Results?.[2]?.KV.Value === btoa(key), 'the transaction gave a wrong result')

    const { ID } = await put('session/create', '{"TTL":"60s","NodeChecks":[],"Behavior":"delete"}')
    expect(await put(`kv/lock/${key}?acquire=${ID}`), 'a free lock was refused')
    expect(!(await put(`kv/lock/${key}?acquire=${lasting}`)), 'a lock was given twice')
    await put(`session/destroy/${ID}`)
    expect((await agent.get(`lock/${key}`, '&consistent')) === null, 'a lock outlived its session')
  }
}
