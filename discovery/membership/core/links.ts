import type { MemberTable } from './member-table.ts'
import { Neighbourhood, neighbours } from './neighbours.ts'
import { sample } from './random.ts'
import { isLive } from './roster.ts'
import type { CoreContext, DialOutcome, MemberId, MemberRecord } from './types.ts'

interface Dial {
  underWay: boolean
  attempts: number
  nextAt: number
  /** Set while a lost connection is being judged: then the next attempts follow soon. */
  evidence: boolean
  /** How the last attempt since the connection was lost ended. */
  outcome: DialOutcome | null
  /** Until then the first attempt may be put off, because it is the other end's turn. */
  readonly yieldsUntil?: number
}

/** Connecting takes about eight round trips and two key agreements; a ping takes one round trip. */
const DIAL_PATIENCE = 3
/** How many pauses at most a node leaves the first attempt to the other end. */
const YIELDS_MAX = 10

/**
 * Decides which members to dial and keep connected. Normally that is every living member. Failed members are dialled again at
 * a slow and bounded pace, so that a partition heals without an operator. With more than `connectionsMax` living members, a node
 * keeps connections only to its {@link neighbours}. It then redials the failed members that would be neighbours if everybody
 * lived, because on each side of a partition somebody has a neighbour on the other.
 */
export class Links {
  readonly #ctx: CoreContext
  readonly #table: MemberTable
  readonly #connected = new Set<MemberId>()
  /** Members without a connection. */
  readonly #dials = new Map<MemberId, Dial>()
  #underWay = 0
  #stopped = false
  #connectedAt = Number.NEGATIVE_INFINITY
  /** When the next attempt is due; null: not computed yet. */
  #nextAt: number | null = null
  /** The members to keep connected or to redial; null: everybody. */
  #kept: ReadonlySet<MemberId> | null = null
  #neighbourhood: Neighbourhood | null = null
  /** True if the set of living members has changed since `#kept` was chosen. */
  #stale = false

  constructor(ctx: CoreContext, table: MemberTable) {
    this.#ctx = ctx
    this.#table = table
  }

  isConnected(id: MemberId): boolean {
    return this.#connected.has(id)
  }

  /** Whether to keep a connection to this member. */
  keeps(id: MemberId): boolean {
    return this.#kept === null || this.#kept.has(id)
  }

  /** Whether a message can reach this member, over an open connection or one made on demand. */
  reaches(id: MemberId): boolean {
    return this.#connected.has(id) || this.#kept !== null
  }

  /** The connected members that also keep a connection to this one. Empty if everybody is connected to everybody. */
  between(id: MemberId): readonly MemberId[] {
    return this.#neighbourhood?.with(id).filter((other) => this.#connected.has(other)) ?? []
  }

  /** Factor by which to wait longer for an answer of this member, because it may have to be connected first. */
  patience(id: MemberId): number {
    return this.#kept === null || this.#connected.has(id) ? 1 : DIAL_PATIENCE
  }

  /** A random living member whose connection is kept. Using an on-demand connection would keep it from being closed. */
  randomPeer(): MemberId | undefined {
    return this.pick(1, (m) => isLive(m) && this.keeps(m.id))[0]?.id
  }

  /** Up to `count` connected members that pass `accept`, at random. */
  pick(count: number, accept: (member: MemberRecord, since: number) => boolean): MemberRecord[] {
    if (this.#kept === null) {
      return this.#table.pick(count, (m, since) => this.#connected.has(m.id) && accept(m, since))
    }
    // Only few of many members are connected, so look at those alone.
    return sample(this.#table.among(this.#connected, accept), count, this.#ctx.random)
  }

  connected(id: MemberId, now: number): void {
    this.#connectedAt = now
    this.#connected.add(id)
    this.#drop(id)
  }

  /** The last connection to `id` closed. With `evidence` the next attempts follow each other quickly. */
  disconnected(id: MemberId, evidence: boolean, now: number): void {
    this.#connected.delete(id)
    this.#drop(id)
    const member = this.#table.get(id)
    if (!member || member.status === 'left' || this.#stopped) return
    if (!evidence && !this.keeps(id)) return
    const nextAt = member.status === 'failed' ? now + this.#failedDelay() : now
    this.#dials.set(id, { underWay: false, attempts: 0, nextAt, evidence, outcome: null })
    this.#nextAt = null
  }

  /** Follows a change of the table: a member is new, came back, failed or left. */
  memberChanged(member: MemberRecord, previous: MemberRecord | undefined, now: number): void {
    if (member.id === this.#table.self.id || this.#stopped) return
    const bounded = this.#ctx.timings.connectionsMax !== Number.POSITIVE_INFINITY
    if (bounded && standing(member) !== standing(previous)) this.#stale = true
    if (member.status === 'left') {
      this.#drop(member.id)
      return
    }
    if (this.#connected.has(member.id)) {
      if (member.status === 'failed') this.#ctx.emit({ type: 'close', id: member.id })
      return
    }
    this.#nextAt = null
    const dial = this.#dials.get(member.id)
    if (!dial) {
      if (this.keeps(member.id)) this.#dials.set(member.id, this.#firstDial(member, now))
      return
    }
    if (member.status === 'failed' && previous?.status !== 'failed') {
      dial.evidence = false
      if (!dial.underWay) dial.nextAt = now + this.#failedDelay()
    }
    const back = member.status === 'alive' && previous?.status !== 'alive'
    if (back || previous?.address !== member.address) {
      dial.evidence = false
      dial.attempts = 0
      if (!dial.underWay) dial.nextAt = now
    }
  }

  /** The lost connection to this member has been judged. */
  endEvidence(id: MemberId): void {
    const dial = this.#dials.get(id)
    if (!dial) return
    dial.evidence = false
    if (!this.keeps(id)) this.#drop(id)
  }

  /** Whether a lost connection to this member is being judged and nobody has reached it since. */
  hasEvidence(id: MemberId): boolean {
    return this.#dials.get(id)?.evidence ?? false
  }

  /** Whether the member was dialled since the connection was lost, or is being dialled. */
  isTried(id: MemberId): boolean {
    const dial = this.#dials.get(id)
    return dial !== undefined && (dial.underWay || dial.outcome !== null)
  }

  /** How the last attempt since the connection was lost ended; null if none has ended. */
  outcome(id: MemberId): DialOutcome | null {
    return this.#dials.get(id)?.outcome ?? null
  }

  /** Reports the end of an attempt. */
  dialed(id: MemberId, outcome: DialOutcome, now: number): void {
    const dial = this.#dials.get(id)
    if (!dial?.underWay) return
    dial.underWay = false
    this.#underWay--
    dial.outcome = outcome
    dial.attempts++
    dial.nextAt = now + this.#delay(id, dial)
    this.#nextAt = null
  }

  /** Chooses the members to keep connected, and starts the attempts that are due, at most `dialsMax` at once. */
  tick(now: number): void {
    if (this.#stale && !this.#stopped) this.#choose(now)
    if (this.deadline > now) return
    this.#nextAt = null
    const pauseMs = this.#ctx.timings.dialBackoffMinMs
    // While many nodes start, a handshake takes longer than the pause. A second one for the same pair would add to their load.
    const isCrowded = this.#underWay > 0 || now < this.#connectedAt + pauseMs
    for (const [id, dial] of this.#dials) {
      if (this.#underWay >= this.#ctx.timings.dialsMax) return
      const member = this.#table.get(id)
      if (!member || dial.underWay || dial.nextAt > now) continue
      if (
        isCrowded &&
        dial.outcome === null &&
        member.status === 'alive' &&
        now < (dial.yieldsUntil ?? now)
      ) {
        dial.nextAt = now + pauseMs
        continue
      }
      dial.underWay = true
      this.#underWay++
      this.#ctx.emit({ type: 'dial', id, address: member.address })
    }
  }

  get deadline(): number {
    if (this.#stale && !this.#stopped) return Number.NEGATIVE_INFINITY
    if (this.#underWay >= this.#ctx.timings.dialsMax) return Number.POSITIVE_INFINITY
    this.#nextAt ??= this.#earliest()
    return this.#nextAt
  }

  #choose(now: number): void {
    this.#stale = false
    const { connectionsMax } = this.#ctx.timings
    const known = this.#table.others((member) => member.status !== 'left')
    const failed = new Set(known.filter(({ status }) => status === 'failed').map(({ id }) => id))
    const before = this.#kept
    if (known.length - failed.size <= connectionsMax) {
      this.#neighbourhood = null
      this.#kept = null
    } else {
      const self = this.#table.self.id
      const all = [self, ...known.map(({ id }) => id)].sort()
      const live = failed.size === 0 ? all : all.filter((id) => !failed.has(id))
      this.#neighbourhood = new Neighbourhood(self, live, connectionsMax)
      const again = neighbours(self, all, connectionsMax).filter((id) => failed.has(id))
      this.#kept = new Set([...this.#neighbourhood.offsets.keys(), ...again])
    }
    if (!sameSet(before, this.#kept)) this.#ctx.emit({ type: 'keep', ids: this.#kept && [...this.#kept] })
    for (const [id, dial] of this.#dials) {
      if (!this.keeps(id) && !dial.evidence) this.#drop(id)
    }
    for (const member of this.#kept ? this.#table.among(this.#kept, () => true) : known) {
      if (this.#connected.has(member.id) || this.#dials.has(member.id)) continue
      this.#dials.set(member.id, this.#firstDial(member, now))
      this.#nextAt = null
    }
  }

  #earliest(): number {
    let next = Number.POSITIVE_INFINITY
    for (const dial of this.#dials.values()) if (!dial.underWay) next = Math.min(next, dial.nextAt)
    return next
  }

  /** Stops dialling for good. */
  stop(): void {
    this.#stopped = true
    this.#dials.clear()
    this.#nextAt = null
    this.#underWay = 0
  }

  #drop(id: MemberId): void {
    if (this.#dials.get(id)?.underWay) this.#underWay--
    if (this.#dials.delete(id)) this.#nextAt = null
  }

  /** Both ends learn of each other at the same time, so the smaller id dials at once and the other one after a pause. */
  #firstDial(member: MemberRecord, now: number): Dial {
    const wait = this.#table.self.id < member.id ? 0 : this.#ctx.timings.dialBackoffMinMs
    const nextAt = now + (member.status === 'failed' ? this.#failedDelay() : wait)
    return {
      underWay: false,
      attempts: 0,
      nextAt,
      evidence: false,
      outcome: null,
      yieldsUntil: now + YIELDS_MAX * wait,
    }
  }

  #delay(id: MemberId, dial: Dial): number {
    const { redialMs, dialBackoffMinMs, dialBackoffMaxMs } = this.#ctx.timings
    const member = this.#table.get(id)
    if (member && !isLive(member)) return this.#failedDelay()
    if (dial.evidence) return redialMs
    const backoffMs = Math.min(dialBackoffMaxMs, dialBackoffMinMs * 2 ** Math.min(dial.attempts, 16))
    return backoffMs * (0.5 + this.#ctx.random() / 2)
  }

  #failedDelay(): number {
    return this.#ctx.timings.failedRedialMs * (1 + this.#ctx.random())
  }
}

function sameSet(a: ReadonlySet<MemberId> | null, b: ReadonlySet<MemberId> | null): boolean {
  if (a === null || b === null) return a === b
  return a.size === b.size && [...a].every((id) => b.has(id))
}

/** The state that decides about neighbours. A suspect counts as living. */
function standing(member: MemberRecord | undefined): string {
  if (member === undefined) return 'unknown'
  return isLive(member) ? 'live' : member.status
}
