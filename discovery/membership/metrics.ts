import { Counter, Gauge, Histogram, type Registry } from 'prom-client'
import type { FlapDamper } from './core/flap-damper.ts'
import type { TallyCounts } from './core/tally.ts'
import type { Member, MemberStatus } from './types.ts'

const RTT_BUCKETS_S = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1]
const STATUSES: readonly MemberStatus[] = ['alive', 'suspect', 'failed', 'left']

/** Values that are read when the metrics are scraped. */
interface MembershipReadings {
  members(): readonly Member[]
  healthScore(): number
  queued(): number
  /** Undefined while the membership does not run. */
  counts(): TallyCounts | undefined
  rejectedCoordinates(): number
  flaps(): Pick<FlapDamper, 'flaps' | 'coalesced' | 'flapping'> | undefined
  now(): number
}

/** The metrics of the membership. Without a registry they are not published. */
export class MembershipMetrics {
  /** Messages that could not be read, by channel. */
  readonly rejected: Counter<'channel'>
  /** Messages the mesh did not take. */
  readonly dropped: Counter
  /** Time from a ping to the answer of its target, in seconds. */
  readonly rtt: Histogram
  /** Pairs of nodes that claim one name. */
  readonly conflicts: Counter
  /** Updates that were ignored because of an impossible incarnation. */
  readonly implausible: Counter
  /** Members that this node has seen fail. */
  readonly failures: Counter

  constructor(registry: Registry | undefined, readings: MembershipReadings) {
    const registers = registry ? [registry] : []
    this.rejected = new Counter({
      name: 'constellation_swim_rejected_messages_total',
      help: 'Membership messages that could not be read',
      labelNames: ['channel'],
      registers,
    })
    this.dropped = new Counter({
      name: 'constellation_swim_dropped_messages_total',
      help: 'Membership messages the mesh did not take',
      registers,
    })
    this.implausible = new Counter({
      name: 'constellation_swim_implausible_updates_total',
      help: 'Updates with an incarnation that the member cannot have; the log names the sender. Above 0, the state of a node is damaged, or somebody with the cluster key tampers',
      registers,
    })
    this.failures = new Counter({
      name: 'constellation_swim_failures_total',
      help: 'Members seen to fail',
      registers,
    })
    this.conflicts = new Counter({
      name: 'constellation_swim_name_conflicts_total',
      help: 'Pairs of living nodes that claimed one name; the log says which has to be renamed',
      registers,
    })
    this.rtt = new Histogram({
      name: 'constellation_swim_rtt_seconds',
      help: 'Time from a ping to the answer of the member itself',
      buckets: RTT_BUCKETS_S,
      registers,
    })
    if (!registry) return
    registerCounts(registry, readings)
    new Gauge({
      name: 'constellation_swim_members',
      help: 'Members: alive, suspect, failed, left',
      labelNames: ['status'],
      registers,
      collect() {
        for (const status of STATUSES) {
          this.set({ status }, readings.members().filter((m) => m.status === status).length)
        }
      },
    })
    new Gauge({
      name: 'constellation_swim_health_score',
      help: 'Local health score, from 0 (healthy) to 8. Above 0 this node is overloaded, or its network is bad',
      registers,
      collect() {
        this.set(readings.healthScore())
      },
    })
    new Gauge({
      name: 'constellation_swim_queued_updates',
      help: 'Updates waiting to be gossiped',
      registers,
      collect() {
        this.set(readings.queued())
      },
    })
  }
}

/** Registers counters whose values are kept by the core and read when they are scraped. They restart with the membership. */
function registerCounts(registry: Registry, readings: MembershipReadings): void {
  const registers = [registry]
  const counter = (name: string, help: string, read: () => number): void => {
    new Counter({
      name: `constellation_swim_${name}_total`,
      help,
      registers,
      collect() {
        this.reset()
        this.inc(read())
      },
    })
  }
  new Counter({
    name: 'constellation_swim_probes_total',
    help: 'Probes: answered by the member, relayed through another, or silent',
    labelNames: ['result'],
    registers,
    collect() {
      this.reset()
      for (const result of ['answered', 'relayed', 'silent'] as const) {
        this.inc({ result }, readings.counts()?.[result] ?? 0)
      }
    },
  })
  new Counter({
    name: 'constellation_swim_suspicions_total',
    help: 'Members that became suspect: this node said so first (own), or others did (heard)',
    labelNames: ['origin'],
    registers,
    collect() {
      this.reset()
      this.inc({ origin: 'own' }, readings.counts()?.raised ?? 0)
      this.inc({ origin: 'heard' }, readings.counts()?.heard ?? 0)
    },
  })
  counter(
    'suspicions_refuted',
    'Suspicions that ended with the member alive',
    () => readings.counts()?.refuted ?? 0,
  )
  counter(
    'false_suspicions',
    'Suspicions this node raised and the member refuted. If it rises, this node or its network is slow',
    () => readings.counts()?.falselyRaised ?? 0,
  )
  counter(
    'refutations',
    'Times this node had to refute what was said of it. If it rises, the others do not reach it in time',
    () => readings.counts()?.refutations ?? 0,
  )
  counter('rejected_coordinates', 'Network coordinates no node can have', () =>
    readings.rejectedCoordinates(),
  )
  counter('flaps', 'Times a member came back within a minute of going', () => readings.flaps()?.flaps ?? 0)
  counter(
    'coalesced_events',
    'Changes of flapping members not told one by one',
    () => readings.flaps()?.coalesced ?? 0,
  )
  new Gauge({
    name: 'constellation_swim_flapping_members',
    help: 'Members that came back at least once within the last minute',
    registers,
    collect() {
      this.set(readings.flaps()?.flapping(readings.now()).length ?? 0)
    },
  })
}
