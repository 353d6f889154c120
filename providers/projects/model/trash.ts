/* What all parts say about the trash. `data/trash/entries.ts` explains it. */

/** How long deleted data stay in the trash. */
export const TRASH_KEPT_MS = 7 * 24 * 3_600_000

/** Ends a message about a lack of room. It names no project, because its reader may not know the others. */
export const TRASH_HINT =
  'deleted data take room until `sudo constellation projects data --delete trash` empties the trash'
