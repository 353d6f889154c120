import { posix } from 'node:path'
import type Docker from 'dockerode'
import { splitKey } from '../../model/data-keys.ts'
import type { DataPlace } from '../../model/project.ts'
import type { ProjectShape } from '../../model/version.ts'
import { pathBelow } from '../../spec/mounts.ts'
import type { DataHost } from '../data-host.ts'
import type { ProjectMarks } from '../marks.ts'
import { isBound } from './volumes.ts'

/**
 * Returns the user's names on this host that only lead to data which lie elsewhere: in a pool, or in `projects.data_dir`.
 * @param folder where the Compose file lies on this host
 * @param volumes those of the project
 * @throws DockerError, ResticError
 */
export async function aliasesOf(
  host: DataHost,
  { shape, folder }: { readonly shape: ProjectShape; readonly folder: string | null },
  { used, shown }: ProjectMarks,
  volumes: readonly Docker.VolumeInspectInfo[],
  signal: AbortSignal,
): Promise<readonly DataPlace[]> {
  const bound = volumes.filter(isBound).map(({ Name }) => ({ volume: Name }))
  const mounted = Object.values(shown?.places ?? {}).flatMap((place) => ('path' in place ? place.path : []))
  const beside = shape.data.flatMap(({ key }) =>
    folder !== null && key.startsWith('folder:') && (used ?? shown)
      ? posix.resolve(folder, splitKey(key).rest)
      : [],
  )
  const paths = [...new Set([...mounted, ...beside])]
  const helper = paths.length > 0 ? host.names?.() : undefined
  if (helper === undefined || !(await helper.isAvailable(signal))) return bound
  const dataDir = host.dataDir()
  const plans = await helper.run('planNames', [paths, 'survey', dataDir], signal)
  const isAlias = (path: string, index: number, plan = plans[index]): boolean =>
    plan != null &&
    (mounted.includes(path)
      ? !plan.hasData
      : pathBelow(dataDir, path) === null && pathBelow(dataDir, plan.resolved) !== null)
  return [...bound, ...paths.filter((path, index) => isAlias(path, index)).map((path) => ({ path }))]
}
