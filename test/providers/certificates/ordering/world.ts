import { setImmediate as turn } from 'node:timers/promises'
import { pino } from 'pino'
import { Registry } from 'prom-client'
import type { Command, CommandResult, HeldLease } from '../../../../consensus/client.ts'
import { OrderBook } from '../../../../providers/certificates/ordering/book.ts'
import { Orderer } from '../../../../providers/certificates/ordering/orderer.ts'
import type { CertificateWishes } from '../../../../providers/certificates/ordering/plan.ts'
import { OrderService } from '../../../../providers/certificates/ordering/service.ts'
import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import {
  type Challenge,
  ChallengeError,
  type Solver,
} from '../../../../providers/certificates/ordering/solver.ts'
import type { KeyedCertificate } from '../../../../providers/certificates/store.ts'
import { FakeConsensus } from '../../../agent/http/fake-consensus.ts'
import { FakeCa } from '../acme/fake-ca/fake-ca.ts'
import type { Behaviour } from '../acme/fake-ca/options.ts'
import { stillClock } from '../acme/still-clock.ts'
import { memoryStore } from '../memory-store.ts'

const LEASE_KEY = 'constellation/lease/certificates'

/** Publishes into a map, at which the fake CAs look. */
export class MemorySolver implements Solver {
  readonly type: Solver['type']
  readonly published = new Map<string, Challenge>()
  /** The names for which `present` fails. */
  fails: (name: string) => boolean = () => false
  isWithdrawing = true
  isServing = true
  presented = 0
  mostAtOnce = 0
  #fencingToken = 0

  constructor(type: Solver['type']) {
    this.type = type
  }

  async serves(): Promise<boolean> {
    return this.isServing
  }

  async present(challenges: readonly Challenge[], lease: HeldLease): Promise<void> {
    this.#fence(lease)
    for (const challenge of challenges) this.published.set(challenge.token, challenge)
    this.presented += 1
    this.mostAtOnce = Math.max(this.mostAtOnce, this.published.size)
    if (challenges.some(({ name }) => this.fails(name)))
      throw new ChallengeError(`${this.type}-broken`, 'not seen')
  }

  async withdraw(challenges: readonly Challenge[], lease: HeldLease): Promise<void> {
    this.#fence(lease)
    if (!this.isWithdrawing) throw new ChallengeError(`${this.type}-broken`, 'not removed')
    for (const { token } of challenges) this.published.delete(token)
  }

  #fence({ fencingToken }: HeldLease): void {
    if (fencingToken < this.#fencingToken) throw new Error('the lease has passed on')
    this.#fencingToken = fencingToken
  }
}

/** A cluster with one holder at a time, and two CAs, in virtual time. */
export class World {
  readonly clock = stillClock()
  readonly http = new MemorySolver('http-01')
  readonly dns = new MemorySolver('dns-01')
  readonly ca: FakeCa
  readonly other: FakeCa
  readonly consensus = new FakeConsensus()
  readonly metrics = new Registry()
  readonly logged: string[] = []
  readonly service: OrderService
  readonly book: OrderBook
  readonly #memory = memoryStore()
  readonly store = this.#memory.store
  /** Hears of each write after it is applied. It may throw, as if the answer were lost. */
  afterWrite: (command: Command) => void = () => {}
  settings: OrderSettings | null
  wishes: CertificateWishes = { routers: [], names: [], domains: [], nodeHosts: false, zones: [], gap: null }
  readonly #orderer: Orderer
  #holder: {
    readonly ended: AbortController
    readonly session: string
    readonly done: Promise<void>
  } | null = null
  #tenures = 0

  constructor(behaviour: Partial<Behaviour> = {}) {
    const { clock, consensus, store, metrics } = this
    const sees: Behaviour['sees'] = ({ type, token, keyAuthorization }) =>
      (type === 'http-01' ? this.http : this.dns).published.get(token)?.keyAuthorization === keyAuthorization
    this.ca = new FakeCa({ clock, sees, ...behaviour })
    this.other = new FakeCa({ clock, sees, origin: 'https://other.test' })
    this.dns.isServing = false
    this.settings = {
      ...{ email: 'ops@example.com', directory: this.ca.directoryUrl, stagingDirectory: null, roots: null },
      ...{ externalAccount: null, profile: null, keyType: 'ec256', challenge: 'auto', problem: null },
    }
    const client = {
      read: async () => ({ view: consensus.state, knownLeader: true, lastContactMs: 0 }),
      watch: consensus.watch.bind(consensus),
      propose: (command: Command) => this.#propose(command),
    }
    this.book = new OrderBook({ backedUp: 'kept/', transient: 'passing/' }, { client })
    const collaborators = {
      ...{ book: this.book, store, clock, solvers: [this.http, this.dns] },
      settings: () => this.settings,
      wishes: async () => this.wishes,
    }
    this.service = new OrderService(collaborators)
    const log = pino({ level: 'info' }, { write: (line) => void this.logged.push(line) })
    const send: FakeCa['send'] = (url, request) => this.#send(url, request)
    this.#orderer = new Orderer({ ...collaborators, log, metrics, send })
    this.#take()
  }

  /** Has one router ask for each of these names, and no other. */
  want(...names: readonly string[]): void {
    this.wish({
      routers: names.map((name) => ({ router: name, service: 'web', names: [name], isNodeHost: false })),
    })
  }

  wish(change: Partial<CertificateWishes>): void {
    this.wishes = { ...this.wishes, ...change }
    this.#orderer.wake()
  }

  set(change: Partial<OrderSettings> | null): void {
    this.settings = change && this.settings && { ...this.settings, ...change }
    this.#orderer.wake()
  }

  import(keyed: KeyedCertificate): void {
    this.#memory.apply(this.store.storing(keyed))
  }

  /** The holder stops where it is, and none of its writes count any more. The next one begins after `afterMs`. */
  kill(afterMs = 3000): void {
    if (this.#holder === null) return
    void this.consensus.propose({ type: 'session.destroy', id: this.#holder.session })
    this.#holder.ended.abort()
    this.#holder = null
    this.clock.after(afterMs, () => this.#take())
  }

  /** The next holder begins at once, and this one goes on for `unawareMs`, as after a pause in which its clock stood still. */
  depose(unawareMs: number): void {
    if (this.#holder === null) return
    const { session, ended } = this.#holder
    void this.consensus.propose({ type: 'session.destroy', id: session })
    this.clock.after(unawareMs, () => ended.abort())
    this.#take()
  }

  /** Lets time pass, and calls `look` whenever all has come to rest. */
  async pass(ms: number, look: () => void = () => {}): Promise<void> {
    const end = this.clock.now() + ms
    for (;;) {
      await turn()
      await turn()
      look()
      const leftMs = end - this.clock.now()
      if (leftMs <= 0) return
      this.clock.advance(Math.min(this.clock.pending()[0] ?? leftMs, leftMs))
    }
  }

  async status(id: string) {
    return (await this.service.orders()).find((order) => order.id === id)
  }

  async #propose(command: Command): Promise<CommandResult> {
    const done = this.consensus.propose(command)
    this.consensus.proposals.length = 0
    const result = await done
    if (result.ok && command.type === 'kv.txn') this.#memory.apply(...command.operations)
    this.afterWrite(command)
    return result
  }

  #send(...[url, request]: Parameters<FakeCa['send']>): ReturnType<FakeCa['send']> {
    return (url.startsWith(new URL(this.other.directoryUrl).origin) ? this.other : this.ca).send(url, request)
  }

  #take(): void {
    const session = `session-${++this.#tenures}`
    const ended = new AbortController()
    this.consensus.addSession(session, { lockDelayMs: 0 })
    void this.consensus.propose({
      type: 'kv.acquire',
      key: LEASE_KEY,
      value: new Uint8Array(),
      flags: 0n,
      session,
    })
    const guard = { verb: 'check-session', key: LEASE_KEY, session } as const
    const lease: HeldLease = { fencingToken: this.#tenures, guard, holds: () => !ended.signal.aborted }
    this.#holder = { ended, session, done: this.#orderer.run(lease, ended.signal) }
  }
}
