import { isDeepStrictEqual } from 'node:util'
import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { PoolError } from '../../../pools/errors.ts'
import type { RoundKind } from '../../../pools/pool.ts'
import { ProjectError, refused } from '../../model/errors.ts'
import {
  continuedSnapshotOf,
  dataHolderOf,
  epochOf,
  isPooled,
  type PooledProject,
  replicasOf,
} from '../../model/pooled.ts'
import type { Project } from '../../model/project.ts'
import { type PoolSnapshot, snapshotsIn } from '../../model/snapshots.ts'
import { ROUND_MS } from '../../model/standby.ts'
import { TRASH_HINT } from '../../model/trash.ts'
import type { Wire } from '../transfer/wire.ts'
import { requirePoolUnused } from '../usage/users.ts'
import type { Cycles } from './cycles.ts'
import { requireMovablePool } from './layout.ts'
import type { ProjectPool } from './project-pool.ts'

/*
 * The holder's side of a round. It answers a request with an offer and, unless the replica has that snapshot, with its stream. The
 * replica answers with a receipt, and the socket is then free for another request. Up to 0.7.0 a socket ends after the stream.
 */

export interface SnapshotRequest {
  readonly project: string
  readonly pool: string
  readonly epoch: number
  /** The snapshots that the replica has. */
  readonly has: readonly string[]
  /** The name of an older snapshot that the primary host should send instead of its present data. */
  readonly wants?: string
  /** Marks the last snapshot request of a switchover, which the primary host refuses while any container can still write. */
  readonly isFinal?: boolean
  /** The replica asks for a full snapshot stream, because an incremental one has failed. */
  readonly isFull?: boolean
  /** The replica will send a `SnapshotReceipt`. Releases before 0.8.0 do not. */
  readonly hasReceipt?: boolean
  /** The replica understands `SnapshotOffer.lacks`, and preserves a snapshot that the primary host lacks. Releases before 0.9.0 do not. */
  readonly keepsCopy?: boolean
  /** Makes the request a long poll: the primary offers a snapshot as soon as a write awaits confirmation, and answers null after this time. */
  readonly waitMs?: number
}

export interface SnapshotOffer {
  readonly name: string
  readonly parent: string | null
  /** The bytes in use in the primary host's btrfs pool, from which the replica sizes a new pool. */
  readonly usedBytes: number
  /** Whether the primary's pool has small btrfs metadata nodes; if not, the replica's new pool needs large ones. Releases before 0.8.0 lack this field. */
  readonly hasSmallNodes?: boolean
  /** The primary host's snapshots from before deploys and restores, which the replica should fetch too. */
  readonly labelled: readonly string[]
  /** How long the replica's request waited before the primary checked its data. Releases before 0.8.0 lack this field, and read no receipt. */
  readonly waitedMs?: number
  /**
   * The replica's newest snapshot, if the primary host has never made it; otherwise null. If that snapshot
   * is from after the last failover or restore, no stream follows. Releases before 0.9.0 lack this field.
   */
  readonly lacks?: string | null
}

/** Says that the offered snapshot is on the replica's disk. */
export interface SnapshotReceipt {
  /** The name of the received snapshot; null if the replica cannot promise that a takeover would use this snapshot. */
  readonly acknowledged: string | null
}

/** What the primary host needs of a `PoolKeeper` to send snapshots. The project's record may change while a request is open. */
interface Holder {
  readonly pool: ProjectPool
  readonly project: Project
  readonly cycles: Cycles
  compareWith(replica: string, snapshots: readonly PoolSnapshot[]): PoolSnapshot | undefined
}

/** The message after a snapshot stream: null if the stream is complete, or why the primary host cannot send it incrementally. */
export type SnapshotEnd = { readonly badIncrement: string } | null

export function isBadIncrement(error: unknown): error is PoolError {
  return error instanceof PoolError && error.code === 'POOL_BAD_INCREMENT'
}

/** Serves one snapshot request, but only to a replica that the project's record names. @throws ProjectError, PoolError, errors of the socket */
export async function sendSnapshot(
  holder: Holder,
  replica: string,
  request: SnapshotRequest,
  wire: Wire,
  signal: AbortSignal,
): Promise<void> {
  const { pool, cycles } = holder
  const { epoch, waitMs, wants, hasReceipt } = request
  const askedAtMs = pool.host.now().uptimeMs
  const isStandby = agreedRecord(holder, replica, request).standby.node === replica
  if (waitMs !== undefined) {
    if (!isStandby) throw unknownStandby(pool, replica)
    if (!(await cycles.demand(Math.min(waitMs, ROUND_MS), pool.pauseMs ?? 0, signal)))
      return wire.writeJson(FRAMES.result, null)
  }
  const waitedMs = Math.floor(pool.host.now().uptimeMs - askedAtMs)
  const { cycle, offer } = await pool.inRound(signal, async () => {
    const project = agreedRecord(holder, replica, request)
    const unknown = holder.compareWith(replica, snapshotsIn(request.has))
    if (unknown?.epoch === epoch)
      return { cycle: null, offer: refusalOf(pool, replica, request, unknown.name) }
    const cycle = isStandby && hasReceipt && wants === undefined ? cycles.begin() : null
    const unawaited = request.isFinal ? undefined : 'regular'
    const round = cycle?.isAwaited ? 'awaited' : unawaited
    const offer = await offerOf(pool, project, replica, { ...request, round }, signal)
    return { cycle, offer: { ...offer, lacks: unknown?.name ?? null } }
  })
  await wire.writeJson(FRAMES.result, { ...offer, waitedMs })
  if (!request.has.includes(offer.name)) {
    const write = async (chunk: Buffer): Promise<void> => {
      await wire.write(FRAMES.data, chunk)
      cycles.sent(chunk.length, isStandby)
    }
    await wire.writeJson(FRAMES.result, await stream(pool, offer, write, signal))
  }
  if (!hasReceipt) return
  const { acknowledged } = (await wire.readJson()) as SnapshotReceipt
  if (acknowledged === offer.name) cycle?.acknowledge({ replica, epoch })
}

/** Returns the answer that tells a replica to keep its newer snapshot. @throws ProjectError for a replica before 0.9.0, which would misread it */
function refusalOf(
  { host }: ProjectPool,
  replica: string,
  { keepsCopy }: SnapshotRequest,
  name: string,
): SnapshotOffer {
  if (keepsCopy) return { name, parent: null, usedBytes: 0, labelled: [], lacks: name }
  throw refused(`${replica} has newer data than the holder ${host.node}`)
}

function agreedRecord({ pool, project }: Holder, replica: string, request: SnapshotRequest): PooledProject {
  const isAgreed =
    request.pool === pool.name &&
    request.epoch === epochOf(project) &&
    dataHolderOf(project) === pool.host.node
  if (isAgreed && isPooled(project) && replicasOf(project).includes(replica)) return project
  throw unknownStandby(pool, replica)
}

function unknownStandby({ host }: ProjectPool, replica: string): ProjectError {
  return new ProjectError('PRJ_FAILED', `${host.node} does not know ${replica} as its standby`)
}

async function stream(
  pool: ProjectPool,
  offer: SnapshotOffer,
  write: (chunk: Buffer) => Promise<void>,
  signal: AbortSignal,
): Promise<SnapshotEnd> {
  pool.sending.add(offer)
  try {
    for await (const chunk of pool.files.send(offer.name, offer.parent, signal)) await write(chunk)
    return null
  } catch (error) {
    pool.doubtContents()
    if (!isBadIncrement(error)) throw error
    return { badIncrement: error.message }
  } finally {
    pool.sending.delete(offer)
  }
}

async function offerOf(
  pool: ProjectPool,
  project: PooledProject,
  replica: string,
  { epoch, has, wants, isFinal, isFull, round }: SnapshotRequest & { readonly round: RoundKind | undefined },
  signal: AbortSignal,
): Promise<SnapshotOffer> {
  const { node } = pool.host
  await pool.activate(project, signal)
  if (isFinal) await pool.requireNoWriter(signal)
  if (project.move?.kind === 'switchover' && project.move.step === 'preparing') {
    await requireMovablePool(pool, project, signal)
    await requirePoolUnused(pool.host, project, 'take-away', signal)
  }
  // A full btrfs pool still sends snapshots during a move, because a switchover is a way to get off a full disk.
  if (pool.space?.pressure === 'full' && project.move === null)
    throw new ProjectError('PRJ_FAILED', `${node} has no room for a snapshot; ${TRASH_HINT}`)
  const name =
    wants === undefined ? await pool.present(project, epoch, signal, round) : pool.find(wants)?.name
  if (name === undefined) throw new ProjectError('PRJ_FAILED', `${node} no longer has that snapshot`)
  const common = pool.snapshots.filter((each) => has.includes(each.name))
  const base = common.find((each) => each.name === continuedSnapshotOf(project.standby.epochs.at(-1)))
  // If the hosts share no snapshot since the last failover or restore, the best parent for `btrfs send` is the one from which the project then continued.
  const parent = (common.findLast((each) => each.epoch === epoch) ?? base ?? common.at(-1))?.name ?? null
  const needed = { epoch, snapshots: parent === null ? [name] : [parent, name] }
  if (!isDeepStrictEqual(needed, pool.sync.baseOf(replica))) pool.sync.setBase(replica, needed)
  const labelled = pool.snapshots
    .filter(({ kind }) => kind === 'deploy' || kind === 'replaced')
    .map((each) => each.name)
  const { usedBytes, hasSmallNodes = false } = pool.space ?? (await pool.files.maintain(signal))
  return { name, parent: isFull ? null : parent, usedBytes, hasSmallNodes, labelled }
}
