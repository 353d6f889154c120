import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { PoolError } from '../../../pools/errors.ts'
import { ProjectError } from '../../model/errors.ts'
import { dataHolderOf, epochOf, type PooledProject, replicasOf } from '../../model/pooled.ts'
import { requirePoolUnused } from '../account/users.ts'
import type { Wire } from '../move/wire.ts'
import { requireMovablePool } from './layout.ts'
import type { ProjectPool } from './project-pool.ts'

/* The holder's side of a round. It answers a request with an offer and, unless the replica has that snapshot, with its stream. */

export interface SnapshotRequest {
  readonly project: string
  readonly pool: string
  readonly epoch: number
  /** The snapshots that the replica has. */
  readonly has: readonly string[]
  /** An older snapshot to send, in place of one of the present. */
  readonly wants?: string
  /** The holder must have stopped all writers. */
  readonly isFinal?: boolean
  /** An increment has failed. */
  readonly isFull?: boolean
}

export interface SnapshotOffer {
  readonly name: string
  readonly parent: string | null
  /** For the size of a new pool. */
  readonly usedBytes: number
  /** The holder's snapshots from before deploys and restores, which the replica should have too. */
  readonly labelled: readonly string[]
}

/** What follows the stream: null if it is complete, or why the holder cannot send this increment. */
export type SnapshotEnd = { readonly badIncrement: string } | null

export function isBadIncrement(error: unknown): error is PoolError {
  return error instanceof PoolError && error.code === 'POOL_BAD_INCREMENT'
}

/** Serves one request, but only to a replica that the record names. @throws ProjectError, PoolError, errors of the socket */
export async function sendSnapshot(
  pool: ProjectPool,
  project: PooledProject,
  {
    replica,
    request,
    wire,
  }: { readonly replica: string; readonly request: SnapshotRequest; readonly wire: Wire },
  signal: AbortSignal,
): Promise<void> {
  const { node } = pool.host
  const isAgreed =
    request.pool === pool.name && request.epoch === epochOf(project) && dataHolderOf(project) === node
  if (!isAgreed || !replicasOf(project).includes(replica))
    throw new ProjectError('PRJ_FAILED', `${node} does not know ${replica} as its standby`)
  const offer = await pool.alone(signal, () => offerOf(pool, project, replica, request, signal))
  await wire.writeJson(FRAMES.result, offer)
  if (request.has.includes(offer.name)) return
  let end: SnapshotEnd = null
  pool.sending.add(offer)
  try {
    for await (const chunk of pool.files.send(offer.name, offer.parent, signal))
      await wire.write(FRAMES.data, chunk)
  } catch (error) {
    if (!isBadIncrement(error)) throw error
    end = { badIncrement: error.message }
  } finally {
    pool.sending.delete(offer)
  }
  await wire.writeJson(FRAMES.result, end)
}

async function offerOf(
  pool: ProjectPool,
  project: PooledProject,
  replica: string,
  { epoch, has, wants, isFinal, isFull }: SnapshotRequest,
  signal: AbortSignal,
): Promise<SnapshotOffer> {
  const { node } = pool.host
  await pool.activate(project, signal)
  if (isFinal) await pool.requireNoWriter(signal)
  if (project.move?.kind === 'switchover' && project.move.step === 'preparing') {
    await requireMovablePool(pool, project, signal)
    await requirePoolUnused(pool.host, project, 'take-away', signal)
  }
  // A switchover is a way to get off a full disk.
  if (pool.space?.pressure === 'full' && project.move === null)
    throw new ProjectError('PRJ_FAILED', `${node} has no room for a snapshot`)
  const name = wants === undefined ? await pool.present(project, epoch, signal) : pool.find(wants)?.name
  if (name === undefined) throw new ProjectError('PRJ_FAILED', `${node} no longer has that snapshot`)
  const common = pool.snapshots.filter((each) => has.includes(each.name))
  const base = common.find((each) => each.name === project.standby.epochs.at(-1)?.base)
  // After a restore the data resemble the restored snapshot more than the newest.
  const parent = (common.findLast((each) => each.epoch === epoch) ?? base ?? common.at(-1))?.name ?? null
  pool.sync.setBase(replica, { epoch, snapshots: parent === null ? [name] : [parent, name] })
  const labelled = pool.snapshots
    .filter(({ kind }) => kind === 'deploy' || kind === 'replaced')
    .map((each) => each.name)
  return { name, parent: isFull ? null : parent, usedBytes: pool.space?.usedBytes ?? 0, labelled }
}
