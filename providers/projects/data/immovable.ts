/* Finds the data of this host that are never renamed, replaced or deleted. `providers/restic/immovable.ts` has the rule. */

import { readOrEmpty } from '../../../runtime/read.ts'
import { findImmovable, type Immovable, parseMounts } from '../../restic/immovable.ts'
import type { DataPlace } from '../model/project.ts'
import type { DataHost } from './data-host.ts'
import { isPlainVolume } from './places.ts'

/**
 * Returns for each place why it must stay as it is, or null. That takes one helper container for all places. A host without that
 * helper judges by the mounts that the agent sees. @throws DockerError, ResticError
 */
export async function findImmovablePlaces(
  host: Pick<DataHost, 'storage' | 'names' | 'dataDir'>,
  places: readonly DataPlace[],
  signal: AbortSignal,
): Promise<readonly (Immovable | null)[]> {
  const dataDir = host.dataDir()
  const pathOf = async (place: DataPlace): Promise<string | null> => {
    if ('path' in place) return place.path
    const volume = await host.storage.volume(place.volume, signal)
    return volume !== null && isPlainVolume(volume) ? volume.Mountpoint : null
  }
  const paths = await Promise.all(places.map(pathOf))
  const asked = paths.filter((path) => path !== null)
  const helper = asked.length > 0 ? host.names?.() : undefined
  if (helper === undefined || !(await helper.isAvailable(signal))) {
    const mounts = parseMounts(readOrEmpty('/proc/self/mountinfo'))
    return paths.map((path) => (path ? findImmovable(mounts, { path, isFile: false }, dataDir) : null))
  }
  const found = await helper.run('findImmovablePaths', [asked, dataDir], signal)
  return paths.map((path) => (path === null ? null : (found[asked.indexOf(path)] ?? null)))
}
