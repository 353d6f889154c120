import type { Counter, Histogram, Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'
import type { FlapDamper } from './core/flap-damper.ts'
import type { TallyCounts } from './core/tally.ts'
import type { Member, MemberStatus } from './types.ts'

const RTT_BUCKETS_S = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1]
const STATUSES: readonly MemberStatus[] = ['alive', 'suspect', 'failed', 'left']
const PROBE_RESULTS = ['answered', 'relayed', 'silent'] as const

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
    const swim = new MetricGroup(registry, 'constellation_swim_')
    this.rejected = swim.counter('rejected_messages_total', 'Membership messages that could not be read', [
      'channel',
    ])
    this.dropped = swim.counter('dropped_messages_total', 'Membership messages the mesh did not take')
    this.implausible = swim.counter(
      'implausible_updates_total',
      'Updates with an incarnation that the member cannot have; the log names the sender. Above 0, the state of a node is damaged, or somebody with the cluster key tampers',
    )
    this.failures = swim.counter('failures_total', 'Members seen to fail')
    this.conflicts = swim.counter(
      'name_conflicts_total',
      'Pairs of living nodes that claimed one name; the log says which has to be renamed',
    )
    this.rtt = swim.histogram(
      'rtt_seconds',
      'Time from a ping to the answer of the member itself',
      RTT_BUCKETS_S,
    )
    registerCounts(swim, readings)
    swim.readGauges('members', 'Members: alive, suspect, failed, left', ['status'], () =>
      STATUSES.map((status) => [status, readings.members().filter((m) => m.status === status).length]),
    )
    swim.readGauge(
      'health_score',
      'Local health score, from 0 (healthy) to 8. Above 0 this node is overloaded, or its network is bad',
      () => readings.healthScore(),
    )
    swim.readGauge('queued_updates', 'Updates waiting to be gossiped', () => readings.queued())
  }
}

/** Registers counters whose values are kept by the core and read when they are scraped. They restart with the membership. */
function registerCounts(swim: MetricGroup, readings: MembershipReadings): void {
  swim.readCounters(
    'probes_total',
    'Probes: answered by the member, relayed through another, or silent',
    ['result'],
    () => PROBE_RESULTS.map((result) => [result, readings.counts()?.[result] ?? 0]),
  )
  swim.readCounters(
    'suspicions_total',
    'Members that became suspect: this node said so first (own), or others did (heard)',
    ['origin'],
    () => [
      ['own', readings.counts()?.raised ?? 0],
      ['heard', readings.counts()?.heard ?? 0],
    ],
  )
  swim.readCounter(
    'suspicions_refuted_total',
    'Suspicions that ended with the member alive',
    () => readings.counts()?.refuted ?? 0,
  )
  swim.readCounter(
    'false_suspicions_total',
    'Suspicions this node raised and the member refuted. If it rises, this node or its network is slow',
    () => readings.counts()?.falselyRaised ?? 0,
  )
  swim.readCounter(
    'refutations_total',
    'Times this node had to refute what was said of it. If it rises, the others do not reach it in time',
    () => readings.counts()?.refutations ?? 0,
  )
  swim.readCounter('rejected_coordinates_total', 'Network coordinates no node can have', () =>
    readings.rejectedCoordinates(),
  )
  swim.readCounter(
    'flaps_total',
    'Times a member came back within a minute of going',
    () => readings.flaps()?.flaps ?? 0,
  )
  swim.readCounter(
    'coalesced_events_total',
    'Changes of flapping members not told one by one',
    () => readings.flaps()?.coalesced ?? 0,
  )
  swim.readGauge(
    'flapping_members',
    'Members that came back at least once within the last minute',
    () => readings.flaps()?.flapping(readings.now()).length ?? 0,
  )
}
