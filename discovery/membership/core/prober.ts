import type { Awareness } from './awareness.ts'
import type { Links } from './links.ts'
import type { MemberTable } from './member-table.ts'
import { ProbeList } from './probe-list.ts'
import { sample } from './random.ts'
import { isLive } from './roster.ts'
import { STALLS_FORGIVEN_MAX } from './suspicion.ts'
import type { ProbeTally } from './tally.ts'
import type { CoreContext, MemberId, MemberRecord } from './types.ts'

/** A helper sends its nack before the asker's own deadline (Lifeguard: after 80 % of the timeout). */
const NACK_FRACTION = 0.8
const RELAYS_MAX = 1024

interface Probe {
  readonly seq: number
  readonly target: MemberId
  /** Incarnation of the target when the probe started. Silence says nothing about a later one. */
  readonly incarnation: number
  /** This probe judges a lost connection: it asks the others at once, and may declare the target failed. */
  readonly evidence: boolean
  readonly helpers: Set<MemberId>
  readonly nacks: Set<MemberId>
  /** When the ping was sent; null once this process was stalled, since the answer then measures nothing. */
  sentAt: number | null
  asked: boolean
  askAt: number
  deadline: number
  /** How often this process was stalled during the probe. */
  stalls: number
}

interface Relay {
  readonly target: MemberId
  readonly asker: MemberId
  readonly askerSeq: number
  nackAt: number
  expiresAt: number
  nacked: boolean
}

/** Callbacks for failed probes. */
interface ProbeVerdicts {
  /** There was no ack in time: the target is suspect. */
  onSilent(id: MemberId, now: number): void
  /** The connection is lost, nobody listens at the address, and nobody else reaches the target: it has failed. */
  onGone(id: MemberId, now: number): void
}

/** Sends the messages of the prober. `SwimCore` adds the piggybacked updates. */
interface ProbeSender {
  ping(to: MemberId, seq: number): void
  pingReq(to: MemberId, seq: number, target: MemberId): void
  ack(to: MemberId, seq: number): void
  nack(to: MemberId, seq: number): void
}

/**
 * Failure detection (SWIM §4.1): pings one member after the other in shuffled rounds. If an answer is late, it asks others to
 * ping the member too, and it helps others in the same way. The rounds cover only the members whose connections are kept. In a
 * large cluster those are few, but each member is in the rounds of as many others, so it is pinged as often, and no connection
 * has to be made for it.
 */
export class Prober {
  readonly #ctx: CoreContext
  readonly #table: MemberTable
  readonly #links: Links
  readonly #awareness: Awareness
  readonly #tally: ProbeTally
  readonly #send: ProbeSender
  readonly #verdicts: ProbeVerdicts
  readonly #list: ProbeList
  readonly #probes = new Map<number, Probe>()
  /** Pings sent on behalf of others, by our own sequence number. */
  readonly #relays = new Map<number, Relay>()
  #seq = 0
  #nextAt: number

  constructor(
    now: number,
    ctx: CoreContext,
    parts: {
      table: MemberTable
      links: Links
      awareness: Awareness
      tally: ProbeTally
      send: ProbeSender
      verdicts: ProbeVerdicts
    },
  ) {
    this.#ctx = ctx
    this.#table = parts.table
    this.#links = parts.links
    this.#awareness = parts.awareness
    this.#tally = parts.tally
    this.#send = parts.send
    this.#verdicts = parts.verdicts
    this.#list = new ProbeList(ctx.random)
    this.#nextAt = now + ctx.random() * ctx.timings.probeIntervalMs
  }

  /** Returns an unused sequence number. */
  nextSeq(): number {
    this.#seq++
    return this.#seq
  }

  memberChanged(member: MemberRecord): void {
    if (member.id !== this.#table.self.id && isLive(member) && this.#links.keeps(member.id)) {
      this.#list.add(member.id)
    }
  }

  /** The connections that are kept have changed. Null: everybody's. */
  keptChanged(kept: readonly MemberId[] | null): void {
    this.#list.retain((id) => this.#links.keeps(id))
    for (const { id } of kept ? this.#table.among(kept, isLive) : this.#table.others(isLive))
      this.#list.add(id)
  }

  /** Probes one member now, out of turn. */
  probe(target: MemberId, now: number): void {
    if (this.#probeOf(target)) return
    const { probeTimeoutMs, probeIntervalMs } = this.#ctx.timings
    const patience = this.#links.patience(target)
    const askAt = now + this.#awareness.scale(probeTimeoutMs) * patience
    const deadline = now + this.#awareness.scale(probeIntervalMs) * patience
    this.#start(target, false, { now, askAt, deadline })
  }

  /** Judges a member whose last connection closed: pings it and asks the others at once, and gives a verdict at the deadline. */
  judge(target: MemberId, now: number): void {
    const running = this.#probeOf(target)
    if (running) this.#probes.delete(running.seq)
    const deadline = now + this.#ctx.timings.evidenceTimeoutMs
    const probe = this.#start(target, true, { now, askAt: now, deadline })
    this.#ask(probe)
  }

  /** The member is connected again, so there is nothing to judge. */
  cancelJudgement(target: MemberId): void {
    const running = this.#probeOf(target)
    if (running?.evidence) this.#probes.delete(running.seq)
  }

  /** Takes an ack. Returns the round trip in ms if the target itself answered in time, else null. */
  onAck(from: MemberId, seq: number, now: number): number | null {
    const relay = this.#relays.get(seq)
    if (relay) {
      if (from !== relay.target) return null
      this.#relays.delete(seq)
      this.#send.ack(relay.asker, relay.askerSeq)
      return null
    }
    const probe = this.#probes.get(seq)
    if (!probe || (from !== probe.target && !probe.helpers.has(from))) return null
    this.#probes.delete(seq)
    this.#links.endEvidence(probe.target)
    this.#awareness.apply(-1)
    this.#tally.probed(from === probe.target ? 'answered' : 'relayed')
    return from === probe.target && probe.sentAt !== null ? now - probe.sentAt : null
  }

  onNack(from: MemberId, seq: number): void {
    const probe = this.#probes.get(seq)
    if (probe?.helpers.has(from)) probe.nacks.add(from)
  }

  /** Pings `target` on behalf of `asker`, who cannot reach it. */
  onPingReq(asker: MemberId, askerSeq: number, target: MemberId, now: number): void {
    const known = this.#table.get(target)
    if (!known || !this.#links.reaches(target) || this.#relays.size >= RELAYS_MAX) {
      this.#send.nack(asker, askerSeq)
      return
    }
    const { probeTimeoutMs, probeIntervalMs } = this.#ctx.timings
    const seq = this.nextSeq()
    this.#relays.set(seq, {
      target,
      asker,
      askerSeq,
      nackAt: now + probeTimeoutMs * NACK_FRACTION,
      expiresAt: now + probeIntervalMs * this.#links.patience(target),
      nacked: false,
    })
    this.#send.ping(target, seq)
  }

  tick(now: number): void {
    this.#tickRelays(now)
    for (const probe of [...this.#probes.values()]) {
      if (!probe.asked && probe.askAt <= now) this.#ask(probe)
      if (probe.deadline <= now) this.#finish(probe, now)
    }
    if (this.#nextAt > now) return
    this.#nextAt = now + this.#awareness.scale(this.#ctx.timings.probeIntervalMs)
    const target = this.#list.next((id) => {
      const member = this.#table.get(id)
      return member !== undefined && isLive(member) && this.#links.keeps(id)
    })
    if (target !== undefined) this.probe(target, now)
  }

  get deadline(): number {
    let next = this.#nextAt
    for (const probe of this.#probes.values()) {
      next = Math.min(next, probe.asked ? probe.deadline : Math.min(probe.askAt, probe.deadline))
    }
    for (const relay of this.#relays.values())
      next = Math.min(next, relay.nacked ? relay.expiresAt : relay.nackAt)
    return next
  }

  /** This process was stalled for `ms`. Moves the deadlines, since answers may be waiting unread. */
  shift(ms: number): void {
    for (const probe of this.#probes.values()) {
      probe.sentAt = null
      if (probe.stalls++ >= STALLS_FORGIVEN_MAX) continue
      probe.askAt += ms
      probe.deadline += ms
    }
    for (const relay of this.#relays.values()) {
      relay.nackAt += ms
      relay.expiresAt += ms
    }
  }

  #probeOf(target: MemberId): Probe | undefined {
    for (const probe of this.#probes.values()) if (probe.target === target) return probe
    return undefined
  }

  #start(
    target: MemberId,
    evidence: boolean,
    times: { now: number; askAt: number; deadline: number },
  ): Probe {
    const seq = this.nextSeq()
    const probe: Probe = {
      seq,
      target,
      incarnation: this.#table.get(target)?.incarnation ?? 0,
      evidence,
      helpers: new Set(),
      nacks: new Set(),
      sentAt: times.now,
      asked: false,
      askAt: times.askAt,
      deadline: times.deadline,
      stalls: 0,
    }
    this.#probes.set(seq, probe)
    this.#send.ping(target, seq)
    return probe
  }

  #ask(probe: Probe): void {
    probe.asked = true
    const able = (m: MemberRecord) => m.status === 'alive' && m.id !== probe.target
    const wanted = this.#ctx.timings.indirectChecks
    // Prefer helpers that are connected to the target: the others would have to connect first and would answer too late.
    const near = this.#table.among(this.#links.between(probe.target), able)
    const first = sample(near, wanted, this.#ctx.random)
    const others = this.#links.pick(wanted - first.length, (m) => able(m) && !first.includes(m))
    for (const helper of [...first, ...others]) {
      probe.helpers.add(helper.id)
      this.#send.pingReq(helper.id, probe.seq, probe.target)
    }
  }

  #finish(probe: Probe, now: number): void {
    this.#probes.delete(probe.seq)
    this.#tally.probed('silent')
    const target = this.#table.get(probe.target)
    if (!target || !isLive(target)) return
    if (!probe.evidence) {
      // If helpers did not even send a nack, this node is probably the one with a problem.
      const missing = probe.helpers.size - probe.nacks.size
      this.#awareness.apply(probe.helpers.size > 0 ? missing : 1)
      if (target.incarnation === probe.incarnation) this.#verdicts.onSilent(probe.target, now)
      return
    }
    const refused = this.#links.outcome(probe.target) === 'refused'
    const tried = this.#links.isTried(probe.target)
    this.#links.endEvidence(probe.target)
    if (target.incarnation !== probe.incarnation) return
    // Without a nack from a living helper, the fault may be here, so this becomes an ordinary suspicion. If the target was not
    // even dialled because so many others were, this node was cut off itself and can say nothing about the target.
    const helpersLive = [...probe.helpers].some((id) => this.#table.get(id)?.status === 'alive')
    if (refused && (probe.nacks.size > 0 || !helpersLive)) this.#verdicts.onGone(probe.target, now)
    else if (tried) this.#verdicts.onSilent(probe.target, now)
  }

  #tickRelays(now: number): void {
    for (const [seq, relay] of [...this.#relays]) {
      if (!relay.nacked && relay.nackAt <= now) {
        relay.nacked = true
        this.#send.nack(relay.asker, relay.askerSeq)
      }
      if (relay.expiresAt <= now) this.#relays.delete(seq)
    }
  }
}
