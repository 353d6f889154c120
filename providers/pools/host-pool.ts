import { join } from 'node:path'
import { ByteReader } from '../../runtime/byte-reader.ts'
import { abortable } from '../../runtime/wait.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { resultOf } from '../helpers/exchange.ts'
import type { HelperArguments, HelperResult } from '../helpers/protocol.ts'
import { containersOf, pathOfPlace } from './engine-view.ts'
import { DISCARDED, PoolError } from './errors.ts'
import type { StoredPool } from './helper/stored-pool.ts'
import type { CopyOrder, Pool, PoolContents, PoolSpace, SnapshotOrder } from './pool.ts'
import type { PoolHelper } from './pool-helper.ts'
import { checkedName, MOUNT_NAME, POOL_NAME, sliceOf } from './protocol.ts'

const SNAPSHOT_TRIES = 3

/** The agent's side of a pool. `StoredPool` is the helper's side. */
export class HostPool implements Pool {
  readonly #name: string
  readonly #helper: PoolHelper
  readonly #engine: Pick<DockerEngine, 'use'>
  /** The ids of the containers that the engine has named for the last snapshot. */
  #lastIds: readonly string[] = []

  constructor(name: string, helper: PoolHelper, engine: Pick<DockerEngine, 'use'>) {
    this.#name = checkedName(name, POOL_NAME)
    this.#helper = helper
    this.#engine = engine
  }

  get path(): string {
    return join(this.#helper.root, this.#name, MOUNT_NAME)
  }

  contents(signal: AbortSignal): Promise<PoolContents> {
    return this.#ask('contents', [], signal)
  }

  createLive(epoch: number, from: string | null, signal: AbortSignal): Promise<void> {
    return this.#ask('createLive', [epoch, from], signal)
  }

  deleteLive(epoch: number, signal: AbortSignal): Promise<void> {
    return this.#ask('deleteLive', [epoch], signal)
  }

  async writers(signal: AbortSignal): Promise<readonly string[]> {
    const containers = await containersOf(this.#engine, this.path, null, signal)
    return containers
      .filter(({ State }) => State.Running)
      .map(({ Name }) => Name.slice(1))
      .sort()
  }

  async cgroupParent(signal: AbortSignal): Promise<string | null> {
    const { CgroupDriver } = await this.#engine.use(signal, (client, abortSignal) =>
      abortable(client.info(), abortSignal),
    )
    return CgroupDriver === 'systemd' ? sliceOf(this.#name) : null
  }

  async snapshot(
    { epoch, name, label, unlessSameAs, withoutEngine }: SnapshotOrder,
    signal: AbortSignal,
  ): Promise<number | null> {
    let pauseMs = 0
    for (let tries = 0; tries < SNAPSHOT_TRIES; tries++) {
      const state = await this.#ask('prepareSnapshot', [epoch, name, unlessSameAs], signal)
      if (state !== 'changed') return state === 'exists' ? 0 : null
      if (withoutEngine !== undefined)
        return this.#ask(
          'snapshotWithoutEngine',
          [epoch, name, [...new Set([...withoutEngine, ...this.#lastIds])]],
          signal,
        )
      const before = await containersOf(this.#engine, this.path, label, signal)
      this.#lastIds = before.map(({ Id }) => Id)
      const targets = before
        .filter(({ State }) => State.Pid > 0 && !State.Paused)
        .map(({ Id, State }) => ({ id: Id, pid: State.Pid }))
      pauseMs += await this.#ask('draftSnapshot', [epoch, name, targets], signal)
      const after = await containersOf(this.#engine, this.path, label, signal)
      const wereAllStill = after.every(({ Id, State }) => {
        const earlier = before.find((container) => container.Id === Id)?.State
        return (
          State.Status === 'created' ||
          (earlier?.StartedAt === State.StartedAt && earlier.Paused === State.Paused)
        )
      })
      if (!wereAllStill) continue
      await this.#ask('confirmSnapshot', [name], signal)
      return pauseMs
    }
    throw new PoolError(
      'POOL_DISCARDED',
      `${DISCARDED}, because containers have started during each of ${SNAPSHOT_TRIES} snapshots in a row`,
    )
  }

  deleteSnapshots(names: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#ask('deleteSnapshots', [names], signal)
  }

  send(name: string, parent: string | null, signal: AbortSignal): AsyncIterable<Buffer> {
    return this.#call('send', [name, parent], signal)
  }

  async receive(
    name: string,
    parent: string | null,
    stream: AsyncIterable<Buffer>,
    signal: AbortSignal,
  ): Promise<void> {
    await resultOf(this.#call('receive', [name, parent], signal, stream))
  }

  maintain(signal: AbortSignal): Promise<PoolSpace> {
    return this.#ask('maintain', [], signal)
  }

  existing(paths: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    return this.#ask('existing', [paths], signal)
  }

  createFolder(path: string, signal: AbortSignal): Promise<void> {
    return this.#ask('createFolder', [path], signal)
  }

  readText(path: string, signal: AbortSignal): Promise<string | null> {
    return this.#ask('readText', [path], signal)
  }

  writeText(path: string, text: string, signal: AbortSignal): Promise<void> {
    return this.#ask('writeText', [path, text], signal)
  }

  async copy({ place, onProgress, ...order }: CopyOrder, signal: AbortSignal): Promise<void> {
    const hostPath = await pathOfPlace(this.#engine, place, signal)
    if (hostPath === null)
      throw new PoolError('POOL_FAILED', `the volume "${Object.values(place)[0]}" does not exist`)
    const progress = new ByteReader(this.#call('copy', [{ ...order, hostPath }], signal))
    while (!(await progress.hasEnded())) {
      const bytes = (await progress.read(8)).readDoubleBE()
      onProgress?.(bytes)
    }
  }

  #call<Method extends keyof StoredPool>(
    method: Method,
    args: HelperArguments<StoredPool[Method]>,
    signal: AbortSignal,
    input?: AsyncIterable<Buffer>,
  ): AsyncGenerator<Buffer, unknown> {
    return this.#helper.call({ pool: this.#name, method, args }, signal, input)
  }

  #ask<Method extends keyof StoredPool>(
    method: Method,
    args: HelperArguments<StoredPool[Method]>,
    signal: AbortSignal,
  ): Promise<HelperResult<StoredPool[Method]>> {
    return resultOf(this.#call(method, args, signal)) as Promise<HelperResult<StoredPool[Method]>>
  }
}
