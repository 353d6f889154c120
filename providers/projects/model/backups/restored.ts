import type { TargetAccess } from './policy.ts'
import type { StoredBackup } from './tags.ts'

/** The backup that a move restores. */
export interface RestoredBackup
  extends Pick<StoredBackup, 'id' | 'atMs' | 'snapshot' | 'bytes' | 'generation'> {
  readonly target: TargetAccess
  /** The name of the project that was backed up. */
  readonly repository: string
  /** The version of this record that becomes current together with the data. */
  readonly version: number
  /** False if neither the backup nor the project has local data, so that no copy has to stop. */
  readonly hasData: boolean
  /** The host `from` was lost when the user asked for the restore, which vouches that it runs nothing. */
  readonly isSourceWrittenOff: boolean
  /** The user has left files out of the backup, so the replaced data may have their only copy. */
  readonly hasExclusions: boolean
  /** The data that a removed project of this name has left: their hosts, and the places in words. */
  readonly replaces?: { readonly nodes: readonly string[]; readonly text: string }
  /** The host whose copy is restored, if the record has no copy that `Move.from` could name. */
  readonly origin?: string
  /** The groups of a split project that take each step together, including this one. */
  readonly together?: readonly string[]
  /** The backup has the data of another group, and gives this one only its version. */
  readonly isOfOtherGroup?: true
  /** The number of the copy that has written the data. */
  readonly copyNumber?: number
  /** An error in a dump does not fail the restore. */
  readonly ignoresLoadErrors?: true
}
