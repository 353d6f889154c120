/* How the store of a node changes at a takeover. Each change is one durable step, so a crash leaves the old log or the new one. */
import type { SavedKeys } from '../client.ts'
import { refused } from '../errors.ts'
import { savedRecords } from '../forwarding/key-backup.ts'
import { abandonedClusterId } from '../members/cluster-id.ts'
import { type Examined, examineAll } from '../members/recovery.ts'
import type { LogStore } from '../storage/log-store.ts'
import { type Beginning, ERAS_PER_ROUND, type Position, ROUND_MAX, takenOver, yielded } from './rounds.ts'

/** Opens the store of a node in `round`, and makes that node the only voter of a later round. @throws ConsensusError */
export async function takeOverIn(store: LogStore, round: number): Promise<void> {
  const examined = await examineAll(store)
  const { nodeId, lastIndex: index, term, configuration } = examined.survivor
  const beginning = takenOver(nodeId, { round, index, term, configuration })
  if (beginning === null) throw refused('the members of the cluster have changed meanwhile')
  if (examined.state.seal !== null) throw refused('the cluster is moving to etcd')
  if (beginning.round > ROUND_MAX) throw refused('the cluster has had too many takeovers')
  examined.state.restartAt(beginning.index)
  await begin(store, examined, beginning)
}

/** Opens a store, has `setAside` save its keys, and makes its node a learner in the round of `to`. @throws what these throw */
export async function yieldIn(
  store: LogStore,
  to: Position,
  setAside: (keys: SavedKeys) => Promise<void>,
): Promise<void> {
  const examined = await examineAll(store)
  const { nodeId, clusterId, lastIndex: index, term } = examined.survivor
  const records = await savedRecords(examined.state)
  await setAside({ ...records, index, term, clusterId, knownLeader: false, lastContactMs: 0 })
  await begin(store, examined, yielded(nodeId, index, to))
}

/** Opens a store, and takes its node out of the cluster for good. It keeps its keys and loses its vote. @throws ConsensusError */
export async function abandonIn(store: LogStore, other: string): Promise<void> {
  const examined = await examineAll(store)
  const { nodeId, clusterId, lastIndex } = examined.survivor
  const beginning = yielded(nodeId, lastIndex, { id: other, round: 0 })
  await begin(store, examined, beginning, abandonedClusterId(clusterId))
}

function begin(
  store: LogStore,
  { survivor, state }: Examined,
  { round, ...meta }: Beginning,
  clusterId = survivor.clusterId,
): Promise<void> {
  state.seal = null
  const identity = { nodeId: survivor.nodeId, clusterId, era: round * ERAS_PER_ROUND }
  return store.initialise(identity, meta, state.snapshot(), { term: meta.term, vote: '', commit: meta.index })
}
