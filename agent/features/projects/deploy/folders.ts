/* The folder of the Compose file on the host on which a user deploys. */

import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { holds } from '../../../../providers/projects/data/places.ts'
import { splitKey } from '../../../../providers/projects/model/data-keys.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import type { DeployPlan, DeployRequest } from '../api/deploy/answers.ts'

/** Records the folder of a deploy. A deploy that changes nothing else records nothing, so that one from a new checkout stays a no-op. */
export function withFolder(
  next: Project,
  old: Project | null,
  node: string,
  { folder }: DeployRequest,
): Project {
  if (folder === undefined || !posix.isAbsolute(folder) || isDeepStrictEqual(next, old)) return next
  return { ...next, folders: { ...next.folders, [node]: folder } }
}

/** Returns a note for each data folder that has files beside the Compose file, while the project's data are elsewhere. */
export function unusedFolderNotes(
  { folder, filledFolders = [] }: DeployRequest,
  project: Project,
  node: string,
): DeployPlan['notes'] {
  return filledFolders.flatMap(({ key, where }) => {
    const homes = project.homes.filter(({ places }) => key in places)
    const { rest } = splitKey(key)
    const place = homes.find((home) => home.node === node)?.places[key]
    // A holder shows the folders of its pool where they were.
    const isLive =
      folder !== undefined &&
      place !== undefined &&
      (project.standby?.epochs.at(-1)?.isNamed || holds(place, { path: posix.resolve(folder, rest) }))
    if (homes.length === 0 || isLive) return []
    const hosts = homes.map((home) => home.node).join(', ')
    const name = project.partOf ?? project.name
    const message = `the folder ${JSON.stringify(rest)} here is not the one that the project uses on ${hosts}, so changes to it have no effect; \`constellation projects data ${name}\` shows that one`
    return [{ where: where || null, message, kind: 'unused-folder' }]
  })
}
