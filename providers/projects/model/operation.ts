/*
 * Operations: the changes that give a project another host or other data. The record stores each as a `Move`, and has at most one.
 *
 * An operation takes these steps, and skips those that its kind does not need:
 * 1. `preparing`: the target fetches what it can while the project runs, and reports `checked`.
 * 2. `stopping`: the source stops the project, and reports that. A takeover or a restore may do without a lost source.
 * 3. `copying`: the target completes the data, and reports `equal`.
 * 4. `starting`: the target starts the project. The one write that begins this step is the switch: it names the new data and host.
 * An operation that fails before its switch leaves the old data in use. After its switch, only another operation can undo it.
 *
 * When a host dies
 * - Before the switch, the operation fails: after a minute, or as soon as the host is `lost` if the data are in a pool. No takeover
 *   begins during an operation, so an armed standby takes over only then, with the data from before.
 * - Once the target has reported `equal`, the operation switches even if a host has died, unless a pool's next holder is already `lost`.
 * - After the switch, the death of the target fails the operation without a return. A standby takes over by itself only if it has
 *   already copied the new epoch (`data/standby/sync-state.ts`).
 *
 * `schedule/operations/advance.ts` takes the steps, by the rules in `schedule/operations/kinds/`. On the target, `data/move/mover.ts`
 * does the work of the steps 1 and 3.
 *
 * A new kind of operation on a pool needs three entries: its row in `POOL_MOVES`, its rules in `schedule/operations/kinds/in-pool.ts`,
 * and the target's work in `data/standby/switch-target.ts`. Once the row names a new `operation`, the compiler asks for the other two.
 * A command begins it with `startPoolMove`, adds `wayBackOf` if it can be undone, and requires a level (`agent/cluster/levels/table.ts`).
 * Only a switchover fills a target that is neither the holder nor the standby (`replicasOf`).
 */

/**
 * The kinds of operation that give a project another host or other data. They are derived from several fields, of which `Move.kind` is set only if the
 * operation uses a btrfs pool.
 *
 * - `move` brings a replica to another host, with its local data if it has any.
 * - `conversion` copies the data into a btrfs pool for `--standby`, or out of the pool.
 * - `switchover` makes another host the primary, and loses no write.
 * - `takeover` makes the standby the primary, with the copy of the data that it has.
 * - `snapshot-restore` goes back to a snapshot in the pool.
 * - `backup-restore` replaces the data and the version with those of a backup, in a pool or outside one.
 * - `home-restore` undoes a `backup-restore` outside a pool, by putting the replaced data back.
 */
export type OperationKind = 'move' | 'backup-restore' | 'home-restore' | PoolOperationKind

/** The operations that exist only for a project with a standby host: conversion, switchover, takeover and the restore of a snapshot. */
export type PoolOperationKind = (typeof POOL_MOVES)[PoolMoveKind]['operation']

interface PoolMove {
  readonly operation: string
  /** The name of the operation in messages to users, such as "the switchover". */
  readonly name: string
  /** Returns the progress line that the CLI prints while a switchover, takeover, conversion or restore is in its step `copying`. */
  readonly copyingText: (hosts: { readonly from: string; readonly to: string }) => string
  /**
   * The data with which the project continues after a move, takeover or restore: all its `present` data, the standby's `lagging` copy, or `other`
   * (restored) data. Jobs may run again on `lagging` or `other` data. While `other` data are being prepared, the hosts prune no btrfs snapshot.
   */
  readonly data: 'present' | 'lagging' | 'other'
}

const TAKEOVER = {
  operation: 'takeover',
  name: 'the takeover',
  copyingText: ({ to }) => `Taking over with the copy on ${to}`,
  data: 'lagging',
} as const satisfies PoolMove

/** The operations on a project's btrfs pool, such as a takeover, by the value of `Move.kind`. Those values are stored, and must not change. */
export const POOL_MOVES = {
  adoption: {
    operation: 'conversion',
    name: 'the conversion for a standby',
    copyingText: ({ to }) => `Copying the data into the pool on ${to}`,
    data: 'present',
  },
  release: {
    operation: 'conversion',
    name: 'the conversion back from a standby',
    copyingText: ({ to }) => `Copying the data out of the pool on ${to}`,
    data: 'present',
  },
  switchover: {
    operation: 'switchover',
    name: 'the switchover',
    copyingText: ({ from, to }) => `Sending the last writes from ${from} to ${to}`,
    data: 'present',
  },
  takeover: TAKEOVER,
  // In a forced takeover a user has asked the standby to take over, so its copy of the data may have any age.
  'forced-takeover': TAKEOVER,
  restore: {
    operation: 'snapshot-restore',
    name: 'the restore',
    copyingText: ({ to }) => `Restoring the snapshot on ${to}`,
    data: 'other',
  },
} as const satisfies Record<string, PoolMove>

export type PoolMoveKind = keyof typeof POOL_MOVES

/** The fields of a stored `Move` that tell whether it is a plain move, a takeover, a restore or another kind of operation. */
interface KindFields {
  readonly kind?: PoolMoveKind
  readonly backup?: unknown
  readonly undoes?: { readonly replaced?: unknown }
}

/** Tells from the fields of a stored `Move` whether it is a plain move, a takeover, a restore or another kind of operation. */
export function operationOf({ kind, backup, undoes }: KindFields): OperationKind {
  if (backup !== undefined) return 'backup-restore'
  if (kind !== undefined) return POOL_MOVES[kind].operation
  return undoes?.replaced === undefined ? 'move' : 'home-restore'
}

/** Returns the `kind` that messages and outcomes show for a move, takeover or restore. A backup's restore is `restore` even without a btrfs pool. */
export function kindOfMove({ kind, backup }: KindFields): PoolMoveKind | undefined {
  return backup === undefined ? kind : 'restore'
}

/** Tells whether an operation replaces a project's data, as a restore does, instead of only bringing them to another host. */
export function replacesData(move: KindFields): boolean {
  const kind = kindOfMove(move)
  return kind !== undefined && POOL_MOVES[kind].data === 'other'
}
