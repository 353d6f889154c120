/*
 * One cluster at a time writes to a repository, because the backups of a second would displace its own. Each backup names that owner
 * in its tags, with a term that rises at each change of the owner. The highest term decides, so no clock does.
 */

import type { BackupTarget } from './policy.ts'

/** The tags by which a backup claims its repository. Backups of releases before 0.9.0 have none. */
export interface RepositoryClaim {
  /** The id of the cluster. */
  readonly owner: string
  readonly term: number
  /** The first id of the target in the owner's policy. A cluster that is restored from a snapshot of the owner has it too. */
  readonly targetId: string
}

/** The cluster that wants to write a backup. */
export interface Claimant {
  readonly clusterId: string
  readonly target: Pick<BackupTarget, 'id' | 'firstId' | 'takesOver'>
  /** It remembers a backup of its own to this target, which the retention of another owner may have deleted since. */
  readonly hasWritten: boolean
  /** Something else proves that it descends from the owner. */
  readonly isDescendant?: boolean
}

/** Returns the claim that holds; undefined if the repository has no owner yet. Of two in one term, every cluster picks the same. */
export function ownerOf(backups: readonly Partial<RepositoryClaim>[]): RepositoryClaim | undefined {
  return backups
    .flatMap(({ owner, term, targetId = '' }) => (owner && term ? { owner, term, targetId } : []))
    .sort((a, b) => b.term - a.term || Number(a.owner > b.owner) - Number(a.owner < b.owner))[0]
}

/** Returns the claim for the next backup of a cluster; null if the repository belongs to another. */
export function claimFor(
  backups: readonly Partial<RepositoryClaim>[],
  { clusterId, target: { id, firstId = id, takesOver = 0 }, hasWritten, isDescendant }: Claimant,
): RepositoryClaim | null {
  const present = ownerOf(backups)
  const inTerm = (term: number): RepositoryClaim => ({ owner: clusterId, term, targetId: firstId })
  if (present === undefined) return inTerm(1)
  if (present.owner === clusterId) return inTerm(present.term)
  // An original and its restored copy have the same target. The one that has written before the other is the former owner.
  const isFormerOwner = hasWritten || backups.some(({ owner }) => owner === clusterId)
  const isSuccessor = !isFormerOwner && (isDescendant || present.targetId === firstId)
  return isSuccessor || takesOver >= present.term ? inTerm(present.term + 1) : null
}
