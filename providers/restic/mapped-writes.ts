/*
 * restic skips a file whose size and times are unchanged. A write through a memory mapping changes the times only if its page was
 * clean. So all pages are cleaned before the first pass. Every file that is written afterwards has a newer ctime, which is changed
 * once more when the writers have stopped.
 */

import type { HostPlace } from '../pools/pool.ts'
import type { RootContainers } from './containers.ts'
import { mountOf } from './definition.ts'

/** Covers file systems that store times in steps of up to two seconds. */
const MARGIN_S = 2
const CLEAN_PAGES = `while read -r _ point _; do
  case $point in /places/*) sync --file-system "$(printf %b "$point")" || exit;; esac
done </proc/self/mounts`
/** tmpfs never cleans its pages. Files that are gone, read-only or append-only cannot have been written through a mapping. */
const TOUCH_WRITTEN = String.raw`find /places -type f \( -newerct "@$1" -o -fstype tmpfs \) -exec touch -a -c -h {} + 2>errors ||
  { [ -s errors ] && ! grep -Ev ': (No such file or directory|Read-only file system|Operation not permitted|Permission denied)$' errors >&2; }`

/** As `Restic.watchWrites`. */
export async function watchMappedWrites(
  containers: RootContainers,
  places: readonly HostPlace[],
  signal: AbortSignal,
): Promise<(signal: AbortSignal) => Promise<void>> {
  const since = String(Math.floor(Date.now() / 1000) - MARGIN_S)
  const mounts = places.map((place, index) => mountOf(place, `/places/${index}`))
  const run = async (script: string, ended: AbortSignal): Promise<void> => {
    const command = ['sh', '-c', script, 'sh', since]
    if (mounts.length > 0) await containers.demand({ command, mounts, capabilities: ['FOWNER'] }, ended)
  }
  await run(CLEAN_PAGES, signal)
  return (ended) => run(TOUCH_WRITTEN, ended)
}
