import { posix } from 'node:path'
import type { PlaceUse } from '../account/uses.ts'
import { placesOfMark } from '../marks.ts'
import type { Disk } from './owners.ts'

/** Returns the links by which projects that were removed without their data still reach those data. */
export function usesOfRemoved(
  { claims, sightings }: Disk,
  isLiving: (name: string) => boolean,
): readonly PlaceUse[] {
  const isLink = (path: string): boolean =>
    (sightings[path]?.detours ?? []).some(
      ({ entry, kind }) => kind === 'link' && posix.basename(entry) === posix.basename(path),
    )
  return Object.entries(claims).flatMap(([name, { used }]) =>
    Object.entries(isLiving(name) ? {} : placesOfMark(used)).flatMap(([key, mount]): PlaceUse[] =>
      key.startsWith('folder:') && 'path' in mount && isLink(mount.path)
        ? [{ kind: 'project', name, project: name, mount, isWriter: true, isRunning: false, isRemoved: true }]
        : [],
    ),
  )
}
