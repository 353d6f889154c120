import type { Registry } from 'prom-client'
import { MetricGroup } from '../../runtime/metrics.ts'

/** The figures of a replica at a scrape of its metrics. Totals count from the start of the process. */
export interface ReplicaReading {
  readonly preVotes: number
  readonly elections: number
  readonly electionsWon: number
  readonly committedIndex: number
  readonly appliedIndex: number
  readonly proposalsQueued: number
  readonly proposalsPending: number
  readonly readsWaiting: number
  readonly readRounds: number
  readonly writesQueued: number
  readonly writeBytesQueued: number
  readonly uncommittedBytes: number
  readonly logEntries: number
  readonly logBytes: number
  /** The other nodes of the configuration; empty unless this node leads. */
  readonly peers: readonly {
    readonly id: string
    readonly lag: number
    readonly state: 'probe' | 'replicate' | 'snapshot'
  }[]
}

type Figure = {
  readonly [Name in keyof ReplicaReading]: ReplicaReading[Name] extends number ? Name : never
}[keyof ReplicaReading]

const GAUGES: readonly (readonly [name: string, figure: Figure, help: string])[] = [
  ['commit_index', 'committedIndex', 'Last committed log index'],
  ['applied_index', 'appliedIndex', 'Last applied log index'],
  ['proposals_queued', 'proposalsQueued', 'Writes that wait to be appended to the log'],
  ['proposals_pending', 'proposalsPending', 'Writes in the log of this leader that are not applied yet'],
  ['reads_waiting', 'readsWaiting', 'Reads that wait for the confirmation that this node leads'],
  ['write_queue_length', 'writesQueued', 'Writes that wait for the disk'],
  ['write_queue_bytes', 'writeBytesQueued', 'Bytes of the entries in the writes that wait for the disk'],
  [
    'uncommitted_bytes',
    'uncommittedBytes',
    'Bytes of entries of this leader without a quorum yet; beyond 64 MiB it refuses writes',
  ],
  ['log_entries', 'logEntries', 'Log entries kept in memory'],
  ['log_bytes', 'logBytes', 'Bytes of the log entries kept in memory'],
]

const COUNTERS: readonly (readonly [name: string, figure: Figure, help: string])[] = [
  ['pre_votes_total', 'preVotes', 'Times this node asked whether it could win an election'],
  ['elections_total', 'elections', 'Elections this node started'],
  ['elections_won_total', 'electionsWon', 'Elections this node won'],
  ['read_rounds_total', 'readRounds', 'Rounds of heartbeats sent to confirm reads'],
]

/**
 * Registers metrics that are read from the replica at each scrape. `read` answers null until it belongs to a cluster.
 */
export function registerReplicaGauges(registry: Registry, read: () => ReplicaReading | null): void {
  const raft = new MetricGroup(registry, 'constellation_raft_')
  for (const [name, figure, help] of GAUGES) raft.readGauge(name, help, () => read()?.[figure] ?? 0)
  for (const [name, figure, help] of COUNTERS) raft.readCounter(name, help, () => read()?.[figure] ?? 0)
  raft.readGauge('apply_lag', 'Committed entries that are not applied yet', () => {
    const { committedIndex = 0, appliedIndex = 0 } = read() ?? {}
    return committedIndex - appliedIndex
  })
  // One series for each peer of the configuration, on the leader only. When a peer leaves, its series disappears.
  const peers = () => read()?.peers ?? []
  raft.readGauges(
    'peer_lag',
    'Entries of the log that the peer is not known to have; on the leader',
    ['peer'],
    () => peers().map(({ id, lag }) => [id, lag]),
  )
  raft.readGauges(
    'peer_state',
    '1 for how the leader sends to the peer: probe, replicate or snapshot',
    ['peer', 'state'],
    () => peers().map(({ id, state }) => [id, state, 1]),
  )
}
