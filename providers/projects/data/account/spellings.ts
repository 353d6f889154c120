import { execFile } from 'node:child_process'
import { posix } from 'node:path'
import type Docker from 'dockerode'
import { mountRows } from '../../../../runtime/mount-table.ts'
import { readOrEmpty } from '../../../../runtime/read.ts'
import type { DataPlace } from '../../model/project.ts'
import { isSystemPath, pathBelow, tidy } from '../../spec/mounts.ts'

/** What a host knows about the other names of its volumes and paths. */
export interface HostNames {
  readonly volumes: readonly Pick<Docker.VolumeInspectInfo, 'Name' | 'Mountpoint' | 'Options'>[]
  /** Where paths lead once their symbolic links are followed. */
  readonly links: ReadonlyMap<string, string>
  /** The text of /proc/self/mountinfo. */
  readonly mountinfo: string
}

/** `within`: a mount has the same files as a place, or some of them. `above`: it has a folder that contains the place. */
export type Overlap = 'within' | 'above'

const LINKS_MS = 5_000

/** Finds the other names of these places. Links in folders that the agent may not read, such as /home, stay unknown. */
export async function hostNamesOf(
  volumes: HostNames['volumes'],
  places: readonly DataPlace[],
): Promise<HostNames> {
  const paths = [...new Set(places.flatMap((place) => pathOf(place, volumes) ?? []))]
  // A file server that hangs must hold another process, not one of the few threads that the log of Raft needs too.
  const output = await new Promise<string>((resolve) => {
    const options = { timeout: LINKS_MS, killSignal: 'SIGKILL' } as const
    execFile('realpath', ['-mz', '--', '/', ...paths], options, (_error, out) => resolve(out))
    setTimeout(resolve, LINKS_MS, '').unref()
  })
  const targets = output.split('\0').slice(1, -1)
  const links = new Map(
    targets.length === paths.length ? paths.map((path, at) => [path, targets[at] ?? path]) : [],
  )
  return { volumes, links, mountinfo: readOrEmpty('/proc/self/mountinfo') }
}

/** Returns a function that tells how a mount overlaps a place, under whichever names the two are known. */
export function overlapsIn(names: HostNames): (mount: DataPlace, place: DataPlace) => Overlap | null {
  const mounts = mountRows(names.mountinfo)
    .map(([, , device = '', root = '', at = '']) => ({ device, root, at }))
    .sort((a, b) => a.at.length - b.at.length)
  const known = new Map<string, readonly string[]>()
  const spellingsOf = (path: string): readonly string[] =>
    known.getOrInsertComputed(path, () => {
      const real = names.links.get(path) ?? path
      const mount = mounts.findLast(({ at }) => pathBelow(at, real) !== null)
      // The mounts of the agent's sandbox say nothing about the host.
      if (mount === undefined || mount.root.includes('/systemd')) return [path, real]
      // A bind mount shows the same files at another path.
      return [path, real, tidy(posix.join(`${mount.device}:`, mount.root, pathBelow(mount.at, real) ?? ''))]
    })
  const contains = (outer: string, inner: string): boolean =>
    spellingsOf(outer).some((a) => spellingsOf(inner).some((b) => pathBelow(a, b) !== null))
  return (mount, place) => {
    if ('volume' in mount && 'volume' in place && mount.volume === place.volume) return 'within'
    const [mounted, own] = [pathOf(mount, names.volumes), pathOf(place, names.volumes)]
    if (mounted === null || own === null) return null
    if (contains(own, mounted)) return 'within'
    // Whoever mounts the system, or the folder in which Docker keeps all volumes, does not mean these data.
    const isDockers = 'volume' in place && deviceOf(place.volume, names.volumes) === null
    const isSystem = isDockers ? !own.startsWith(`${mounted}/_data`) : isSystemPath(mounted)
    return !isSystem && contains(mounted, own) ? 'above' : null
  }
}

/** Returns the folder that a volume is bound to, or else its own. Null if it does not exist or is no folder of this host. */
function pathOf(place: DataPlace, volumes: HostNames['volumes']): string | null {
  if ('path' in place) return tidy(place.path)
  const path =
    deviceOf(place.volume, volumes) ?? volumes.find(({ Name }) => Name === place.volume)?.Mountpoint
  return path?.startsWith('/') ? tidy(path) : null
}

function deviceOf(name: string, volumes: HostNames['volumes']): string | null {
  const { device, o = '' } = volumes.find(({ Name }) => Name === name)?.Options ?? {}
  return device !== undefined && /(^|,)r?bind(,|$)/.test(o) ? device : null
}
