import type { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { Garbage } from '../../../../runtime/garbage.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { PoolError } from '../../../pools/errors.ts'
import { ProjectError } from '../../model/errors.ts'
import { dataHolderOf, epochOf, type PooledProject } from '../../model/pooled.ts'
import { historyIn, snapshotsIn } from '../../model/snapshots.ts'
import { Wire } from '../move/wire.ts'
import type { ProjectPool } from './project-pool.ts'
import { isBadIncrement, type SnapshotEnd, type SnapshotOffer, type SnapshotRequest } from './sender.ts'

/** Opens a socket to a host, by its name. */
export type HostDialer = (node: string, signal: AbortSignal) => Promise<Socket>

type Wishes = Pick<SnapshotRequest, 'wants' | 'isFinal' | 'isFull'>

/** The replica's side of the rounds. Its methods throw ProjectError, PoolError, DockerError, or the error of a socket. */
export class PoolReceiver {
  /** The compressed bytes that have arrived of the snapshot in transit; null if none is. */
  receivedBytes: number | null = null
  readonly #pool: ProjectPool
  readonly #connect: HostDialer
  /** A switchover pulls beside the regular rounds. */
  readonly #transfers = new SerialQueue()
  #labelled: readonly string[] = []

  constructor(pool: ProjectPool, connect: HostDialer) {
    this.#pool = pool
    this.#connect = connect
  }

  /** Fetches the holder's present data, and returns the name of their snapshot once that is on the disk. */
  pull(project: PooledProject, isFinal: boolean, signal: AbortSignal): Promise<string> {
    const { host, sync } = this.#pool
    return this.#transfers.run(async () => {
      // The holder looks at its data after this moment, so an age that is counted from here is never too small.
      const askedAt = host.now()
      const snapshot = await this.#fetch(project, { isFinal }, signal).catch((err) => {
        if (!isBadIncrement(err)) throw err
        host.log.warn(
          { err, project: project.name },
          'an increment has failed, so the standby fetches a full copy',
        )
        return this.#fetch(project, { isFinal, isFull: true }, signal)
      })
      sync.confirm({ ...askedAt, epoch: epochOf(project), snapshot })
      return snapshot
    })
  }

  /** Fetches the newest snapshot from before a deploy or a restore that this host lacks. Returns false if it has fetched none. */
  pullLabelled(project: PooledProject, signal: AbortSignal): Promise<boolean> {
    const pool = this.#pool
    return this.#transfers.run(async () => {
      const all = snapshotsIn([...new Set([...pool.snapshots.map(({ name }) => name), ...this.#labelled])])
      const wants = historyIn(all, pool.host.now().wallMs).findLast(({ name }) => !pool.find(name))?.name
      if (wants === undefined || (pool.space?.pressure ?? 'none') !== 'none') return false
      try {
        await this.#fetch(project, { wants }, signal)
        return true
      } catch (err) {
        // The copy is current all the same, and the next round tries again.
        pool.host.log.debug({ err, project: project.name }, 'an older snapshot could not be fetched')
        return false
      }
    })
  }

  async #fetch(project: PooledProject, wishes: Wishes, signal: AbortSignal): Promise<string> {
    const pool = this.#pool
    const { node, pools } = pool.host
    const epoch = epochOf(project)
    await pool.alone(signal, async () => {
      if (pool.newestEpoch > epoch)
        throw new ProjectError('PRJ_REFUSED', `${node} has newer data than the holder`)
      await pool.retire(project, signal)
    })
    const has = pool.snapshots.map(({ name }) => name)
    const socket = await this.#connect(dataHolderOf(project), signal)
    try {
      const wire = new Wire(addAbortSignal(signal, socket))
      const request: SnapshotRequest = { project: project.name, pool: pool.name, epoch, has, ...wishes }
      await wire.writeJson(FRAMES.request, request)
      const { name, parent, usedBytes, labelled } = (await wire.readJson()) as SnapshotOffer
      this.#labelled = labelled
      if (has.includes(name)) return name
      if (!pool.exists) await pools.create(pool.name, usedBytes, signal)
      await pool.files.receive(name, parent, this.#counted(wire.read()), signal)
      pool.host.log[parent === null ? 'info' : 'debug'](
        { project: project.name, snapshot: name, parent, bytes: this.receivedBytes },
        'a snapshot has arrived',
      )
      return await pool.alone(signal, () => name)
    } finally {
      this.receivedBytes = null
      socket.destroy()
    }
  }

  async *#counted(frames: AsyncGenerator<Buffer, unknown>): AsyncGenerator<Buffer> {
    const garbage = new Garbage()
    let frame = await frames.next()
    for (; !frame.done; frame = await frames.next()) {
      this.receivedBytes = (this.receivedBytes ?? 0) + frame.value.length
      garbage.add(frame.value.length)
      yield frame.value
    }
    const end = frame.value as SnapshotEnd
    if (end !== null) throw new PoolError('POOL_BAD_INCREMENT', end.badIncrement)
  }
}
