/** A call that deletes volumes, folders, pools or snapshots of a host at once. */
const DELETION =
  /\.(deleteVolume|deletePath|deleteFrom|deleteSnapshots|deleteLive|eraseTrashed|discardSwap)\(|pools\.delete\(|deleteScratch\(|discardStaged\(|'(discardSwap|eraseInTrash)',/

/** The files below `providers/projects` that may make such calls, each with what it deletes. */
const DELETERS: Readonly<Record<string, string>> = {
  'backups/restore/into-pool.ts': 'an unfinished restore',
  'backups/restore/pending.ts': 'a restore on which no project has started',
  'data/marks/mark-folders.ts': 'marks',
  'data/names/arrival.ts': 'staged copies',
  'data/names/renaming.ts': 'volumes whose data have left them',
  'data/storage/volumes.ts': 'blockers, and volumes that are bound to a pool',
  'data/release/folder-writes.ts': 'its own temporary file',
  'data/account/removal.ts': 'the copy that has verified a backup',
  'data/settle/settle.ts': 'the unfinished copy of a move',
  'data/standby/conversion.ts': 'a pool with an unfinished copy',
  'data/standby/giving-back.ts': 'an unfinished copy out of a pool that stays',
  'data/standby/pool-keeper.ts': 'the snapshots that the history thins',
  'data/standby/project-pool.ts': 'subvolumes that a snapshot has, bound volumes, and pools without data',
  'data/standby/snapshot-restore.ts': 'the unfinished copy of an earlier operation',
  'data/storage/storage.ts': 'what its callers name',
  'data/trash/erasure.ts': 'entries of the trash',
  'data/trash/places.ts': 'emptied volumes and folders, and what its callers name',
}

/** Returns one line for each file of projects that deletes data without the trash, unless it is known to delete none of the users'. */
export function* deletionProblems(sources: ReadonlyMap<string, string>): Iterable<string> {
  for (const [file, text] of sources) {
    const isOfProjects = /^(providers|agent\/features)\/projects\//.test(file)
    if (isOfProjects && DELETION.test(text) && !(file.replace('providers/projects/', '') in DELETERS))
      yield `${file} deletes data at once: use providers/projects/data/trash, or say in scripts/lint/deletions.ts why no user needs them`
  }
}
