import { ProjectPool } from '../../../../../providers/projects/data/standby/project-pool.ts'
import {
  dataHolderOf,
  epochOf,
  type PooledProject,
  writingVersionOf,
} from '../../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import {
  type PoolSnapshot,
  type PoolSnapshotKind,
  snapshotName,
} from '../../../../../providers/projects/model/snapshots.ts'

/** Data, as a linked list of writes with the latest first. */
export interface Writes {
  readonly before: Writes | null
  readonly count: number
  readonly atMs: number
  /** The version that has made this write. */
  readonly version: number
}

export const NO_WRITES: Writes = { before: null, count: 0, atMs: 0, version: 0 }

/** A volume or a subvolume. */
export interface ModelVolume {
  data: Writes
}

export interface ModelSnapshot extends PoolSnapshot {
  readonly data: Writes
}

/** Returns the writes that `data` has after `base`, the latest first; null if `data` does not continue `base`. */
export function writesAfter(base: Writes, data: Writes): readonly Writes[] | null {
  const later: Writes[] = []
  for (let each: Writes | null = data; each !== null && each.count >= base.count; each = each.before) {
    if (each === base) return later
    later.push(each)
  }
  return null
}

/** A pool on one host. It follows `data/standby/project-pool.ts`, has unlimited room, and prunes nothing. */
export class ModelPool {
  readonly live = new Map<number, ModelVolume>()
  readonly snapshots: ModelSnapshot[] = []
  /** The last round that has succeeded since the host has booted. */
  confirmed: { readonly epoch: number; readonly atMs: number } | null = null
  readonly #host: { readonly name: string; readonly nowMs: number; readonly mounted: ModelVolume | null }

  constructor(host: { readonly name: string; readonly nowMs: number; readonly mounted: ModelVolume | null }) {
    this.#host = host
  }

  get newestEpoch(): number {
    return Math.max(...this.live.keys(), this.snapshots.at(-1)?.epoch ?? 0)
  }

  get unsent(): readonly ModelSnapshot[] {
    return this.snapshots.filter(({ kind }) => kind === 'unsent')
  }

  find(name: string | null | undefined): ModelSnapshot | undefined {
    return this.snapshots.findLast((each) => each.name === name)
  }

  /** Returns the age of the copy of the record's epoch; infinite if the host cannot tell. */
  ageMs(project: Project): number {
    return this.confirmed?.epoch === epochOf(project) ? this.#host.nowMs - this.confirmed.atMs : Infinity
  }

  bestCopy(project: Pick<Project, 'standby'>): ModelSnapshot | undefined {
    return ProjectPool.prototype.bestCopy.call(this, project) as ModelSnapshot | undefined
  }

  /** Returns the holder's subvolume of the record's epoch; null if this host cannot have it. */
  activate(project: PooledProject): ModelVolume | null {
    const { number = 0, base, isCreated } = project.standby.epochs.at(-1) ?? {}
    if (dataHolderOf(project) !== this.#host.name || this.newestEpoch > number) return null
    if (!this.live.has(number)) {
      const data = base === null ? NO_WRITES : this.find(base)?.data
      if (isCreated || data === undefined || !this.retire(project)) return null
      this.live.set(number, { data })
    }
    return this.live.get(number) ?? null
  }

  /** Deletes the subvolumes of ended epochs, and keeps their unsent writes. Returns false while a container is in the way. */
  retire(project: PooledProject): boolean {
    const lastEnded = epochOf(project) - Number(dataHolderOf(project) === this.#host.name)
    for (const [epoch, { data }] of this.live) {
      if (epoch > lastEnded || (epoch === 0 && project.move?.backup && project.move.step !== 'starting'))
        continue
      if (epoch > 0 && this.#host.mounted !== null) return false
      const last = this.find(project.standby.epochs.find(({ number }) => number > epoch)?.last)
      if (epoch > 0 && last?.data !== data) this.snapshot(epoch, 'unsent', project.current ?? 0)
      this.live.delete(epoch)
    }
    return true
  }

  /** Returns a snapshot that is equal to the subvolume of the record's epoch. */
  present(project: Project): ModelSnapshot {
    const [epoch, last] = [epochOf(project), this.snapshots.at(-1)]
    if (last?.epoch === epoch && last.data === this.live.get(epoch)?.data) return last
    return this.snapshot(epoch, 'copy', writingVersionOf(project))
  }

  snapshot(epoch: number, kind: PoolSnapshotKind, version: number): ModelSnapshot {
    const atMs = Math.max(this.#host.nowMs, (this.snapshots.at(-1)?.atMs ?? 0) + 1)
    const facts = { epoch, atMs, version, kind }
    return this.add({ ...facts, name: snapshotName(facts), data: this.live.get(epoch)?.data ?? NO_WRITES })
  }

  add(snapshot: ModelSnapshot): ModelSnapshot {
    const index = this.snapshots.findLastIndex(
      ({ epoch, atMs }) => (epoch - snapshot.epoch || atMs - snapshot.atMs) <= 0,
    )
    if (this.snapshots[index] !== snapshot) this.snapshots.splice(index + 1, 0, snapshot)
    return snapshot
  }
}
