import { engineOf } from '../engines/era.ts'
import { ConsensusError } from '../errors.ts'
import { allNodes, changeConfiguration, decodeChange, initialConfiguration } from '../raft/configuration.ts'
import type { Configuration, HardState, SnapshotMeta } from '../raft/types.ts'
import { decodeLogRecord } from '../state/codec.ts'
import {
  CATALOG_PREFIX,
  clusterKeyOf,
  FEATURE_PREFIX,
  isLeftOutOfBackup,
  ROUTES_PREFIX,
} from '../state/keys.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { LogStore, StoredState, StoreIdentity } from '../storage/log-store.ts'
import { recoveredClusterId } from './cluster-id.ts'

/** What a survivor of a cluster without a quorum has stored. Indexes and terms are those of its log. */
export interface Survivor {
  readonly nodeId: string
  readonly clusterId: string
  /** Its current term, which may be newer than that of its last entry. */
  readonly term: number
  readonly lastIndex: number
  readonly lastTerm: number
  /** Up to this index it knows that a majority had the log. Later entries may have been acknowledged or not. */
  readonly commitIndex: number
  readonly snapshotIndex: number
  readonly snapshotTerm: number
  /** The configuration after the last entry of the log. */
  readonly configuration: Configuration
  readonly keys: number
  readonly sessions: number
}

export interface Recovered {
  readonly clusterId: string
  readonly index: number
  readonly term: number
}

/** A survivor with its state. */
export interface Examined {
  readonly survivor: Survivor
  /** The state after the last entry of the log. */
  readonly state: StateMachine
}

/**
 * Gap between the survivor's log and that of the recovered cluster. The dead nodes may have written entries that the
 * survivor never got. Log indexes are fencing tokens, so none may be given out twice.
 */
const INDEX_GAP = 1_000_000

/** Refuses a recovery; nothing was changed. */
function refuse(why: string): ConsensusError {
  return new ConsensusError('CST_RECOVERY_REFUSED', why)
}

/**
 * Opens a store and reads what it holds. The caller closes it.
 * @throws ConsensusError `CST_RECOVERY_REFUSED` if it belongs to no cluster, `CST_LOG_DAMAGED`, `CST_STORAGE_FAILED`
 *   while another process uses it.
 */
export async function examine(store: LogStore): Promise<Survivor> {
  return (await examineAll(store)).survivor
}

/** What a node would leave behind if it went to another cluster. */
export interface Holdings extends StoreIdentity {
  /** Ids of the Raft group. Empty on a node that keeps no log. */
  readonly nodes: readonly string[]
  /** How many keys users wrote or declared. */
  readonly userKeys: number
  /** Whether it has more than the agents write by themselves: keys of users, tokens, settings or the records of a feature. */
  readonly isUsed: boolean
  /** The keys of features that a snapshot would hold, without `FEATURE_PREFIX`, and their values. */
  readonly featureRecords: ReadonlyMap<string, Uint8Array>
}

/** Opens a store and sums it up; null if it belongs to no cluster. The caller closes it. @throws if it is damaged or in use */
export async function holdings(store: LogStore): Promise<Holdings | null> {
  const stored = await store.open()
  if (stored.identity === null) return null
  const { state, configuration } = await replay(store, stored)
  const ofUsers = state
    .kvList('')
    .filter(({ key }) => [undefined, CATALOG_PREFIX].includes(clusterKeyOf(key)))
  const isUsed = state.kvList('').some(({ key }) => !isLeftOutOfBackup(key) && !key.startsWith(ROUTES_PREFIX))
  const featureRecords = new Map(
    state.kvList(FEATURE_PREFIX).map(({ key, value }) => [key.slice(FEATURE_PREFIX.length), value]),
  )
  return {
    ...stored.identity,
    nodes: allNodes(configuration),
    userKeys: ofUsers.length,
    isUsed,
    featureRecords,
  }
}

/** As `examine`, with the state. */
export async function examineAll(store: LogStore): Promise<Examined> {
  const stored = await store.open()
  const { identity, hardState, entries, logStart } = stored
  if (identity === null) throw refuse('this node belongs to no cluster, so there is nothing to recover')
  if (engineOf(identity.era ?? 0) === 'etcd')
    throw refuse(
      'this cluster keeps its log in etcd and needs no majority of agents: start any of them, or recover etcd',
    )
  const { state, configuration } = await replay(store, stored).catch((error: Error) => {
    if (error instanceof ConsensusError) throw error
    throw new ConsensusError('CST_LOG_DAMAGED', `what is stored cannot be used: ${error.message}`, {
      cause: error,
    })
  })
  const survivor: Survivor = {
    nodeId: identity.nodeId,
    clusterId: identity.clusterId,
    term: hardState.term,
    lastIndex: logStart.index + entries.length,
    lastTerm: entries.at(-1)?.term ?? logStart.term,
    commitIndex: Math.max(hardState.commit, stored.snapshot?.index ?? 0),
    snapshotIndex: stored.snapshot?.index ?? 0,
    snapshotTerm: stored.snapshot?.term ?? 0,
    configuration,
    keys: state.kvList('').length,
    sessions: state.sessions().length,
  }
  if (survivor.lastIndex === 0)
    throw refuse('this node has not got anything of its cluster yet: choose another')
  return { survivor, state }
}

/**
 * The state and the configuration after the last entry of the log, committed or not: more may have been acknowledged
 * than this node knows.
 */
async function replay(
  store: LogStore,
  { snapshot, entries }: StoredState,
): Promise<{ state: StateMachine; configuration: Configuration }> {
  const saved = snapshot === null || snapshot.index === 0 ? null : store.readSnapshot()
  const state = saved === null ? new StateMachine() : await StateMachine.restore(saved.records)
  let configuration = snapshot?.configuration ?? initialConfiguration([])
  for (const { index, type, data } of entries) {
    if (index <= state.appliedIndex) continue
    if (type === 'config') configuration = changeConfiguration(configuration, decodeChange(data))
    if (type === 'config' || data.length === 0) state.skip(index)
    else state.apply(index, decodeLogRecord(data))
  }
  return { state, configuration }
}

/**
 * Makes a new cluster, whose only voter is this node, from everything in the store. All changes are in one synced
 * batch, so they happen together or not at all. The id of the new cluster supersedes the old one. So nodes of the old
 * cluster do not belong to the new one, and stop when they meet it. Opens the store and leaves it open. `random`: eight
 * hexadecimal digits.
 * @throws ConsensusError as `examine`, and `CST_RECOVERY_REFUSED` if the store no longer holds what `expected` says.
 */
export async function recover(store: LogStore, expected: Survivor, random: string): Promise<Recovered> {
  const { survivor, state } = await examineAll(store)
  const { nodeId, clusterId, lastIndex, lastTerm } = survivor
  const isSame =
    clusterId === expected.clusterId && lastIndex === expected.lastIndex && lastTerm === expected.lastTerm
  if (!isSame) throw refuse('the data changed while it was looked at: has an agent been started?')
  const identity: StoreIdentity = { nodeId, clusterId: recoveredClusterId(clusterId, random) }
  const term = Math.max(survivor.term, lastTerm) + 1
  const index = lastIndex + INDEX_GAP
  // The nodes with which a move was agreed are gone.
  state.seal = null
  state.skip(index)
  const meta: SnapshotMeta = { index, term, configuration: initialConfiguration([nodeId]) }
  const hardState: HardState = { term, vote: '', commit: index }
  await store.initialise(identity, meta, state.snapshot(), hardState)
  // Others may still ask about a pledge to found the old cluster. It binds nobody now.
  await store.setPledge(null)
  return { clusterId: identity.clusterId, index, term }
}

/** Ids of the other nodes of the survivor's configuration, sorted. */
export function lostNodes({ nodeId, configuration }: Survivor): string[] {
  return allNodes(configuration).filter((id) => id !== nodeId)
}
