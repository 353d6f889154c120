/* The tags of a restic snapshot say all that a list of backups shows, so that a list takes one call for each target. */

import type { ResticSnapshot } from '../../../restic/snapshot.ts'
import type { RepositoryClaim } from './ownership.ts'
import type { BackupMethod } from './policy.ts'

export interface BackupFacts extends Partial<RepositoryClaim> {
  /** Eight hexadecimal digits, the same on all targets of one run. */
  readonly id: string
  /** The number that the version had at that time; 0 for a backup of the cluster. */
  readonly version: number
  readonly method: BackupMethod
  /** The host whose data it has, if each copy had its own; otherwise "". */
  readonly copy: string
  /** The group whose data it has, unless that is the main one. */
  readonly group?: string | undefined
  /** The size of all its files. */
  readonly bytes: number
  /** The latest date of the backups that were there before it, if that is later than its own. Some clock was wrong then. */
  readonly afterMs?: number | undefined
  /** The version that ran beside `version` as a canary, and may have migrated its data. */
  readonly canary?: number | undefined
  /** Which writes it has, as `generationText` returns that. Releases before 0.9.0 did not store it. */
  readonly generation?: string | undefined
}

/** A backup in one repository. */
export interface StoredBackup extends BackupFacts {
  /** The moment whose data it has, in milliseconds since 1970. */
  readonly atMs: number
  /** The id of the restic snapshot. Records and the API know the field by this name. */
  readonly snapshot: string
}

export const TAGS = { complete: 'complete', incomplete: 'incomplete' } as const

export function tagsOf(facts: BackupFacts): readonly string[] {
  return [
    TAGS.complete,
    ...Object.entries(facts).flatMap(([name, value]) =>
      value === '' || value === undefined ? [] : `${name}=${value}`,
    ),
  ]
}

/** Returns the restic snapshots that are backups, in the same order. */
export function backupsIn(resticSnapshots: readonly ResticSnapshot[]): readonly StoredBackup[] {
  return resticSnapshots.flatMap(({ id: snapshot, atMs, tags }) => {
    const {
      id,
      version,
      method,
      copy = '',
      group,
      bytes,
      afterMs,
      generation,
      canary,
      owner,
      term,
      targetId,
    } = Object.fromEntries(tags.map((tag) => tag.split('=')))
    if (!tags.includes(TAGS.complete) || id === undefined || method === undefined) return []
    return [
      {
        id,
        version: Number(version) || 0,
        method,
        copy,
        ...(group && { group }),
        bytes: Number(bytes) || 0,
        ...(afterMs && { afterMs: Number(afterMs) }),
        ...(generation && { generation }),
        ...(canary && { canary: Number(canary) }),
        ...(owner && { owner, term: Number(term) || 0, targetId }),
        atMs,
        snapshot,
      },
    ]
  })
}
