/*
 * Finds what a user has mounted into the live data of a pool. No snapshot has those files, and a new epoch would detach the mount.
 * The mounts under the user's names share their propagation with the pool, so the agent sees such a mount even if it was made below /home.
 */

import { readOrEmpty } from '../../../../runtime/read.ts'
import { abridged } from '../../../../runtime/text.ts'
import { parseMounts } from '../../../host-files/immovable.ts'
import { refused } from '../../model/errors.ts'
import type { Project } from '../../model/project.ts'

/** Matches a path in a btrfs pool's live subvolume, and captures the pool's name, the kind of data (folder, path, volume) and the rest. */
const IN_POOL = /\/\.pools\/([^/]+)\/btrfs\/live-\d+\/(folders|paths|volumes)\/(.+)$/
const PREFIXES: Readonly<Record<string, string>> = { folders: './', paths: '/', volumes: '' }

/** Lists what a user has mounted inside a btrfs pool, by the paths that the Compose file would use, quoted and abridged; null if nothing is. */
export function innerMountsText(
  pool: string,
  mountinfo = readOrEmpty('/proc/self/mountinfo'),
): string | null {
  const names = parseMounts(mountinfo).flatMap(({ point, isOfPool }) => {
    const [, name, kind = '', rest = ''] = IN_POOL.exec(point) ?? []
    return name === pool && !isOfPool
      ? JSON.stringify(PREFIXES[kind] + rest.replaceAll('_parent/', '../'))
      : []
  })
  return names.length === 0 ? null : abridged([...new Set(names)], 3)
}

/** Refuses to replace or move a project's data while another file system is mounted inside its btrfs pool. @throws ProjectError `PRJ_REFUSED` */
export function requireNoInnerMount({ standby }: Project, node: string): void {
  const names = standby === undefined ? null : innerMountsText(standby.pool)
  if (names !== null)
    throw refused(
      `another file system is mounted at ${names} on ${node}, and the project would go on without its files; unmount it first`,
    )
}
