import type { PeerId } from '../mesh/types.ts'
import { compareVersions } from './delta.ts'
import type { Stamp } from './stamp.ts'
import type { RecordVersion } from './types.ts'

/** For this long, in ms, old records of a node that left or was forgotten are refused. */
export const TOMBSTONE_KEPT_MS = 24 * 3_600_000
/** Most tombstones. The oldest is dropped first. */
export const TOMBSTONES_MAX = 4096

interface Tombstone {
  readonly stamp: Stamp
  readonly until: number
}

/**
 * The last known version of each node that left or was forgotten. A node that comes back has a higher incarnation. So a record
 * with the same incarnation or a lower one is outdated: its sender has not heard that the node is gone.
 */
export class NodeTombstones {
  /** Oldest first. */
  readonly #tombstones = new Map<PeerId, Tombstone>()

  get size(): number {
    return this.#tombstones.size
  }

  /** @param now on a monotonic clock, in ms */
  add(stamp: Stamp, now: number): void {
    const before = this.#tombstones.get(stamp.id)?.stamp
    const last = before && compareVersions(before, stamp) > 0 ? before : stamp
    this.#tombstones.delete(stamp.id)
    this.#tombstones.set(stamp.id, { stamp: last, until: now + TOMBSTONE_KEPT_MS })
    for (const oldest of this.#tombstones.keys()) {
      if (this.#tombstones.size <= TOMBSTONES_MAX) break
      this.#tombstones.delete(oldest)
    }
  }

  /** The tombstone that makes this version outdated, if there is one. */
  covering(id: PeerId, version: RecordVersion): Stamp | undefined {
    const stamp = this.#tombstones.get(id)?.stamp
    return stamp && version.incarnation <= stamp.incarnation ? stamp : undefined
  }

  /** Removes the tombstone of a node that is back. */
  delete(id: PeerId): void {
    this.#tombstones.delete(id)
  }

  /** Removes expired tombstones. */
  prune(now: number): void {
    for (const [id, { until }] of this.#tombstones) if (until <= now) this.#tombstones.delete(id)
  }
}
