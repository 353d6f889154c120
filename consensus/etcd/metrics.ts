import type { ReplicaMetrics } from '../metrics/metrics.ts'
import type { EtcdReplica } from './etcd-replica.ts'

const ONLY_IN_RAFT = {
  preVotes: 0,
  proposalsQueued: 0,
  proposalsPending: 0,
  readsWaiting: 0,
  readRounds: 0,
  writesQueued: 0,
  writeBytesQueued: 0,
  uncommittedBytes: 0,
  peers: [],
}

/** Fills those metrics of Raft that have a meaning on etcd, so that the same alerts work. */
export function reportMetrics(metrics: ReplicaMetrics, replica: EtcdReplica): void {
  let elections = 0
  replica.events.on('entry', (entry) => {
    if (entry.kind === 'lead' && entry.run === replica.run) elections++
  })
  replica.onStatus((status) => {
    metrics.statusChanged(status)
    metrics.diskFull(status.diskFull !== null)
  })
  metrics.observe(() => {
    const { appliedIndex, logEntries, logBytes } = replica.status()
    return {
      ...ONLY_IN_RAFT,
      elections,
      electionsWon: elections,
      committedIndex: appliedIndex,
      appliedIndex,
      logEntries,
      logBytes,
    }
  })
}
