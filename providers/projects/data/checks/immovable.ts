/* Finds the data of this host that are never renamed, replaced or deleted. `providers/host-files/immovable.ts` has the rule. */

import { readOrEmpty } from '../../../../runtime/read.ts'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { findImmovable, type Immovable, immovableText, parseMounts } from '../../../host-files/immovable.ts'
import { refused } from '../../model/errors.ts'
import type { DataPlace } from '../../model/project.ts'
import type { DataHost } from '../host/data-host.ts'
import { placeText } from '../place-text.ts'
import { isPlainVolume } from '../places.ts'

/**
 * Returns for each volume or folder why it must never be renamed, replaced or deleted, or null. One helper container checks them all; a host that cannot run
 * it judges by the mounts that the agent sees.
 * @throws DockerError, ResticError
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

/**
 * Refuses an operation if one of its volumes or folders must never be renamed, replaced or deleted.
 * @param outcome returns the end of the refusal, with the consequence and the remedies; null lets that volume or folder pass
 * @throws ProjectError `PRJ_REFUSED`; DockerError, ResticError
 */
export async function requireMovablePlaces(
  host: DataHost,
  places: readonly DataPlace[],
  outcome: (found: Immovable, place: DataPlace) => string | null | Promise<string | null>,
  signal: AbortSignal,
): Promise<void> {
  for (const [index, found] of (await findImmovablePlaces(host, places, signal)).entries()) {
    const place = places[index] as DataPlace
    const text = found && (await outcome(found, place))
    if (found && text) throw refused(`${placeText(place)} on ${host.node} ${immovableText(found)}, ${text}`)
  }
}

/** Returns the advice for a folder that must not be moved: declare a file server's path as shared, or unmount the other file system. */
export function immovableRemedy({ kind, point }: Immovable): string {
  return kind === 'file-server'
    ? 'If all hosts mount it, list it under x-constellation as shared'
    : `Unmount it there with: sudo umount ${shellQuote(point)}. Then give its files a mount of their own in the Compose file`
}

/** Returns the consequence and remedy for the message that refuses to put an immovable volume or folder, as on a file server, into a btrfs pool. */
export function poolOutcome(found: Immovable): string {
  return `so it cannot go into a pool; exclude it from the standby, which leaves it on its host. ${immovableRemedy(found)}`
}
