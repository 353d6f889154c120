import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import type { MemberLimits } from '../members/members.ts'
import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { StateView } from '../state/types.ts'
import type { LogStore } from '../storage/log-store.ts'
import type { Transport } from '../transport/transport.ts'

export interface ReplicaOptions {
  readonly nodeId: string
  /** The era that the node stores when it joins a cluster. Default 0. */
  readonly era?: number
  /** Length of a tick. Election timeouts are 10 to 20 ticks, heartbeats two. Default 100. */
  readonly tickMs?: number
  /** A snapshot is taken after this many applied entries … Default 8,192. */
  readonly snapshotEntries?: number
  /** … or after this many bytes of them; later if the state is large (`isSnapshotDue`). Default 32 MiB. */
  readonly snapshotBytes?: number
  /** Within this time after a snapshot, the next one takes several times as many entries. Default 2,000. */
  readonly snapshotPauseMs?: number
  /** Entries kept in the log although a snapshot covers them, for followers that lag a little. Default 1,024. */
  readonly keepEntries?: number
  /** Number of voters the cluster aims for; other members are learners. Odd. Default 5. */
  readonly votersTarget?: number
  /** Maximum number of learners. Further nodes become clients, unless more voters are needed. Default 16. */
  readonly learnersMax?: number
  /** A voter silent for this long is replaced. Default 60,000. */
  readonly deadVoterGraceMs?: number
  /** A learner silent for this long is removed. Default 24 hours. */
  readonly deadLearnerGraceMs?: number
  /** Reads the four limits above from the replicated state instead, whenever the leader needs them. */
  readonly limitsIn?: ((state: StateView) => MemberLimits) | null
  /** The zone of a node, or null while that is unknown. Voters are spread over zones. Default: one zone for all. */
  readonly zoneOf?: (id: string) => string | null
  /** Whether a node is or may be behind NAT. Such a node does not keep the only vote. Default: none is. */
  readonly isBehindNat?: (id: string) => boolean
  /** Answer `default` reads under a lease of the leader, see `RaftOptions.leaseReads`. Default false. */
  readonly leaseReads?: boolean
  /** Pause before a full disk is tried again. Default 1,000. */
  readonly diskRetryMs?: number
}

/** Defaults of everything but the identity. */
export const REPLICA_DEFAULTS = {
  era: 0,
  tickMs: 100,
  snapshotEntries: 8192,
  snapshotBytes: 32 << 20,
  snapshotPauseMs: 2000,
  keepEntries: 1024,
  votersTarget: 5,
  learnersMax: 16,
  deadVoterGraceMs: 60_000,
  deadLearnerGraceMs: 24 * 60 * 60_000,
  limitsIn: null,
  zoneOf: (): string => '',
  isBehindNat: (): boolean => false,
  leaseReads: false,
  diskRetryMs: 1000,
} as const

export interface ReplicaCollaborators {
  readonly store: LogStore
  readonly transport: Transport
  readonly log: Logger
  readonly clock: Clock
  readonly random: () => number
  readonly metrics: ReplicaMetrics | null
  /** Called once when storage has failed or an invariant is broken: the process should stop before it does harm. */
  readonly onFatal: (error: Error) => void
  /** While this answers false, the node starts no election. Default: always true. */
  readonly mayLead?: () => boolean
}
