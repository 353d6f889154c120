import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { EtcdSettings } from '../engines/types.ts'
import type { PeerInfo } from '../members/formation.ts'
import { StateMachine } from '../state/state-machine.ts'
import { Keyspace } from './keyspace.ts'
import { FOUNDERS, foreignLog, type Position, PROBE, readHead } from './layout.ts'
import { openLog } from './snapshots.ts'

/** An operator who has lost all agents writes this in place of the founders. */
const ANYBODY = 'anybody'
const LOOK_MS = 100
/** Two snapshots exist for a moment, and etcd keeps what is deleted until it compacts. */
const ROOM_IN_STATES = 3

/**
 * The log for a node without a cluster, which founds it if it may. Access to etcd is not enough to join: gossip must have
 * admitted the node, or two nodes could have one name.
 * Null while it waits for other nodes. @throws Error
 */
export async function findLog(
  keys: Keyspace,
  own: { readonly nodeId: string; readonly bootstrapExpect: number },
  peers: readonly PeerInfo[],
): Promise<Position | null> {
  const head = await readHead(keys)
  const alive = peers.filter((peer) => peer.alive)
  const clusters = alive.flatMap(({ clusterId }) => clusterId ?? [])
  if (head !== null && clusters.includes(head.clusterId)) return head
  if (clusters.length > 0)
    throw new Error(`the log of the other nodes is not below "${keys.prefix}"; compare the etcd settings`)
  if (own.bootstrapExpect === 0 || alive.length + 1 < own.bootstrapExpect) return null
  if (!(await areFounders(keys, [own.nodeId, ...alive.map(({ id }) => id)], head === null))) return null
  if (head !== null) return head
  const state = new StateMachine()
  state.skip(1)
  await openLog(keys, null, { clusterId: randomUUID(), era: 1, members: [], term: 1, state })
  return findLog(keys, own, peers)
}

/** Keeps two clusters with one prefix from becoming one. False if another node was faster. @throws Error for strangers */
async function areFounders(keys: Keyspace, ids: readonly string[], isNew: boolean): Promise<boolean> {
  const { found } = await keys.get(FOUNDERS)
  const founders = Buffer.from(found?.value ?? [])
    .toString()
    .split(' ')
  if (ids.some((id) => founders.includes(id))) return true
  if (found === undefined ? !isNew : founders[0] !== ANYBODY) throw foreignLog(keys)
  const when = [{ key: FOUNDERS, revision: found?.revision ?? 0 }]
  return (await keys.change({ when, put: { [FOUNDERS]: ids.join(' ') } })) !== null
}

/**
 * Makes sure that the log of an era exists. Any number of nodes may try: one transaction wins, and all have the same state.
 * For `patienceMs` this node leaves the work to another.
 * @throws Error
 */
export function ensureLog(
  settings: EtcdSettings,
  first: Parameters<typeof openLog>[2],
  { patienceMs, signal }: { readonly patienceMs: number; readonly signal: AbortSignal },
): Promise<void> {
  return withKeys(settings, async (keys) => {
    for (let waitedMs = 0; ; waitedMs += LOOK_MS) {
      const head = await ownHead(keys, first.clusterId)
      if (head !== null && head.era >= first.era) return
      if (waitedMs < patienceMs) await sleep(LOOK_MS, null, { signal })
      else await openLog(keys, head, first)
    }
  })
}

/** What a node tries before a move to etcd. The first one leaves `mark` there, and the others must find it. */
export interface Trial {
  readonly clusterId: string
  readonly mark: string
  readonly isFirst: boolean
  readonly stateBytes: number
}

/** @throws Error that says why the cluster could not use etcd from this node */
export function tryEtcd(
  settings: EtcdSettings,
  { clusterId, mark, isFirst, stateBytes }: Trial,
): Promise<void> {
  return withKeys(settings, async (keys) => {
    await ownHead(keys, clusterId)
    const when = isFirst ? [] : [{ key: PROBE, value: mark }]
    if ((await keys.change({ when, put: { [PROBE]: mark } })) === null)
      throw new Error('its settings name another etcd or another etcd.prefix')
    const needed = ROOM_IN_STATES * stateBytes
    // A store above the assumed quota that takes writes has a larger one.
    if (keys.endpoints.statuses.some(({ bytes, bytesMax }) => bytes < bytesMax && bytes + needed > bytesMax))
      throw new Error(`etcd has no room for ${needed} more bytes`)
  })
}

async function ownHead(keys: Keyspace, clusterId: string): Promise<Position | null> {
  const head = await readHead(keys)
  if (head !== null && head.clusterId !== clusterId) throw foreignLog(keys)
  return head
}

function withKeys(settings: EtcdSettings, use: (keys: Keyspace) => Promise<void>): Promise<void> {
  const keys = new Keyspace(settings)
  return use(keys).finally(() => keys.endpoints.close())
}
