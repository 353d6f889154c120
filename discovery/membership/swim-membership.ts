import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { Listeners } from '../../runtime/listeners.ts'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import { byName } from '../../runtime/text.ts'
import type { Mesh, PeerId } from '../mesh/types.ts'
import type { Coordinate } from './core/coordinate.ts'
import { isLive } from './core/roster.ts'
import { DEFAULT_TIMINGS, type ForceLeaveRefusal, type SwimTimings } from './core/types.ts'
import { MembershipError } from './errors.ts'
import { MembershipFile, type RememberedState } from './membership-file.ts'
import { MembershipMetrics } from './metrics.ts'
import { isBehindNat } from './nat.ts'
import type { MembershipSeed } from './seeder.ts'
import { SYNC_CHANNEL } from './state-exchange.ts'
import { CHANNEL, SwimRun } from './swim-run.ts'
import type { Member, MemberMeta, Membership, NameRefusal } from './types.ts'
import { checkMeta, NAME_CHARS_MAX } from './wire.ts'

export interface SwimMembershipOptions {
  /** Unique in the cluster. */
  readonly name: string
  /** host:port that other nodes dial. Default: what the mesh advertises at the start. */
  readonly address?: string
  /** At most 512 bytes as JSON. */
  readonly meta: MemberMeta
  /** Holds `membership.json`. */
  readonly dataDir: string
  /** host:port to find the cluster by. */
  readonly join: readonly string[]
  /** host:port where members may be. They are tried like those of an earlier run. */
  readonly alsoTry?: readonly string[]
  readonly timings?: Partial<SwimTimings>
}

/** `now` is a monotonic clock in ms, `random` returns numbers in [0, 1). */
interface SwimMembershipCollaborators {
  readonly mesh: Mesh
  readonly log: Logger
  readonly metrics?: Registry
  readonly now?: () => number
  readonly random?: () => number
}

type ChangeListener = (member: Member, previous: Member | undefined) => void

const LEAVE_TIMEOUT_MS = 1000

/**
 * The membership over the mesh. From `start` to `stop` this node takes part in the cluster: a `SwimRun` drives the pure core in
 * `core/`, whose entry `swim-core.ts` explains the protocol.
 */
export class SwimMembership implements Membership {
  readonly #options: SwimMembershipOptions
  readonly #timings: SwimTimings
  readonly #mesh: Mesh
  readonly #log: Logger
  readonly #now: () => number
  readonly #random: () => number
  readonly #metrics: MembershipMetrics
  readonly #file: MembershipFile
  readonly #listeners = new Listeners<Parameters<ChangeListener>>((err) =>
    this.#log.error({ err }, 'a listener of member changes failed'),
  )
  #running: SwimRun | null = null
  /** Runs `start` and `stop` one after the other, in the order of the calls. */
  readonly #transitions = new SerialQueue()
  #sorted: readonly Member[] | null = null
  #remembered: readonly string[] = []
  #awaitsOthers = false
  #meta: MemberMeta
  #onLeaveAck: (() => void) | null = null

  /** @throws MembershipError `MBR_META_TOO_LARGE` or `MBR_BAD_NAME` */
  constructor(options: SwimMembershipOptions, collaborators: SwimMembershipCollaborators) {
    if (options.name.length === 0 || options.name.length > NAME_CHARS_MAX) {
      throw new MembershipError('MBR_BAD_NAME', `a node name has 1 to ${NAME_CHARS_MAX} characters`)
    }
    checkMeta(options.meta)
    this.#options = options
    this.#meta = options.meta
    this.#timings = { ...DEFAULT_TIMINGS, ...options.timings }
    this.#mesh = collaborators.mesh
    this.#log = collaborators.log
    this.#now = collaborators.now ?? (() => performance.now())
    this.#random = collaborators.random ?? Math.random
    this.#file = new MembershipFile({ dataDir: options.dataDir }, { log: this.#log })
    this.#metrics = new MembershipMetrics(collaborators.metrics, {
      members: () => this.members(),
      healthScore: () => this.healthScore,
      queued: () => this.#running?.core.queued ?? 0,
      counts: () => this.#running?.core.counts,
      rejectedCoordinates: () => this.#running?.core.places.rejected ?? 0,
      flaps: () => this.#running?.flaps,
      now: this.#now,
    })
    this.#mesh.onMessage(CHANNEL, (from, payload) => this.#running?.message(from, payload))
    this.#mesh.onRequest(SYNC_CHANNEL, async (from, payload) => this.#current().exchange(from, payload))
  }

  /** Begins to take part in the cluster. The mesh must be running. @throws MembershipError `MBR_FILE_FAILED` */
  start(): Promise<void> {
    return this.#transitions.run(async () => {
      if (this.#running) return
      const last = await this.#file.load()
      // On disk before anybody hears of it: after a crash the next incarnation must be higher than this one.
      this.#file.save(() => ({ ...last, incarnation: last.incarnation + 1 }))
      await this.#file.flush()
      this.#run(last)
    })
  }

  /** Ends probing without telling anybody, as a crash would. */
  stop(): Promise<void> {
    return this.#transitions.run(async () => {
      const running = this.#running
      if (!running) return
      this.#running = null
      await running.stop()
      await this.#file.flush()
    })
  }

  /** Tells the others directly and waits until one of them has confirmed, at most a second. */
  async leave(): Promise<void> {
    const running = this.#running
    if (!running) return
    const others = this.members().some((m) => m.id !== this.#mesh.id && isLive(m))
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onLeaveAck = resolve
    const timer = setTimeout(resolve, others ? LEAVE_TIMEOUT_MS : 0)
    running.perform(running.core.leave(this.#now()))
    this.#log.info('leaving the cluster')
    await promise
    clearTimeout(timer)
    this.#onLeaveAck = null
  }

  /** @throws MembershipError `MBR_UNKNOWN_MEMBER`, `MBR_SELF` or `MBR_MEMBER_LIVES` */
  forceLeave(member: string, options: { readonly prune?: boolean } = {}): void {
    const running = this.#current()
    const found = this.get(member) ?? this.members().find(({ name }) => name === member)
    if (!found) throw unknownMember(member)
    const prune = options.prune === true
    const { refused, actions } = running.core.forceLeave(found.id, prune, this.#now())
    if (refused) throw refusal(refused, found)
    this.#log.warn(
      { member: found.name, peer: found.id, address: found.address, prune },
      `${found.name} is ${prune ? 'forgotten' : 'declared left'} by an operator`,
    )
    running.perform(actions)
  }

  members(): readonly Member[] {
    if (!this.#running) return []
    this.#sorted ??= [...this.#running.core.members()].sort(byName)
    return this.#sorted
  }

  get(id: PeerId): Member | undefined {
    return this.#running?.core.get(id)
  }

  seeds(): readonly MembershipSeed[] {
    return this.#running?.seeds() ?? []
  }

  /** @throws MembershipError `MBR_NOT_STARTED` */
  local(): Member {
    return this.#current().core.self()
  }

  #current(): SwimRun {
    if (!this.#running) throw new MembershipError('MBR_NOT_STARTED', 'the membership has not started')
    return this.#running
  }

  /** @throws MembershipError `MBR_META_TOO_LARGE` */
  setMeta(meta: MemberMeta): void {
    checkMeta(meta)
    this.#meta = meta
    const running = this.#running
    if (running) running.perform(running.core.setMeta(meta, this.#now()))
  }

  rttMs(a: PeerId, b: PeerId): number | null {
    return this.#running?.core.places.rttMs(a, b) ?? null
  }

  via(id: PeerId): PeerId | null {
    return this.#mesh.via(id)
  }

  coordinate(id: PeerId): Coordinate | null {
    return this.#running?.core.places.get(id) ?? null
  }

  onChange(listener: ChangeListener): () => void {
    return this.#listeners.add(listener)
  }

  /** Whether there are addresses to find others by, or others that will dial. Those of an earlier run are known after `start`. */
  get hasSeeds(): boolean {
    return this.#options.join.length > 0 || this.#remembered.length > 0 || this.#awaitsOthers
  }

  /** Why another member did not admit this node, as a sentence for the operator; null if none refused it since the start. */
  get refusal(): NameRefusal | null {
    return this.#running?.refusal ?? null
  }

  /** The longest wait for the processor in a usual one of the last seconds. */
  get lateMs(): number {
    return this.#running?.lateMs ?? 0
  }

  /** How much this node distrusts itself, from 0 (healthy) to 8 (Lifeguard). */
  get healthScore(): number {
    return this.#running?.core.healthScore ?? 0
  }

  #run({ incarnation: lastIncarnation, peers, awaitsOthers }: RememberedState): void {
    const { name, address = this.#mesh.advertise } = this.#options
    const join = this.#options.join.filter((a) => a !== address)
    const remembered = [...new Set([...peers, ...(this.#options.alsoTry ?? [])])].filter((a) => a !== address)
    this.#remembered = remembered
    this.#awaitsOthers = awaitsOthers === true
    this.#sorted = null
    const running = new SwimRun(
      {
        name,
        address,
        incarnation: lastIncarnation + 1,
        remembers: lastIncarnation > 0,
        meta: this.#meta,
        timings: this.#timings,
        join,
        remembered,
      },
      {
        mesh: this.#mesh,
        log: this.#log,
        metrics: this.#metrics,
        now: this.#now,
        random: this.#random,
        changed: (member, previous) => this.#changed(member, previous),
        removed: () => {
          this.#sorted = null
          this.#remember()
        },
        leaveAcknowledged: () => this.#onLeaveAck?.(),
      },
    )
    this.#running = running
    running.start()
  }

  #changed(member: Member, previous: Member | undefined): void {
    this.#sorted = null
    this.#remember()
    this.#listeners.notify(member, previous)
  }

  /** Saves the own incarnation and the addresses of others. Addresses of the earlier run stay until other members are known. */
  #remember(): void {
    const core = this.#running?.core
    if (!core) return
    this.#file.save(() => {
      const others = core.members().filter((m) => m.id !== core.self().id && m.status !== 'left')
      // The address of a member behind NAT leads to strangers, unless this node may be in the same network.
      const dialable = others.filter((m) => this.#mesh.behindNat || !isBehindNat(m))
      const peers = others.length === 0 ? this.#remembered : dialable.map((m) => m.address)
      const awaitsOthers = others.length === 0 ? this.#awaitsOthers : dialable.length < others.length
      return { incarnation: core.self().incarnation, peers, ...(awaitsOthers && { awaitsOthers }) }
    })
  }
}

function unknownMember(member: string): MembershipError {
  return new MembershipError('MBR_UNKNOWN_MEMBER', `no member has the name or id ${JSON.stringify(member)}`)
}

function refusal(refused: ForceLeaveRefusal, { name, status }: Member): MembershipError {
  if (refused === 'unknown') return unknownMember(name)
  if (refused === 'self') {
    return new MembershipError(
      'MBR_SELF',
      `${name} is this node: it leaves on its own with \`constellation leave\``,
    )
  }
  return new MembershipError(
    'MBR_MEMBER_LIVES',
    `${name} is ${status}, not failed: a living member would refute it. Stop it, or let it leave on its own`,
  )
}
