/* Tells the folders of a mere checkout from the data that a first deploy finds on the deploying host. */

import { posix } from 'node:path'
import type { DataSurvey } from '../../../../providers/projects/data/survey/survey.ts'
import { areOverlapping, splitKey } from '../../../../providers/projects/model/data-keys.ts'
import type { DataPlace, Home, Placement } from '../../../../providers/projects/model/project.ts'
import { without } from '../../../../providers/projects/model/record.ts'
import { pathBelow } from '../../../../providers/projects/spec/mounts.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'

/**
 * Returns the survey without the folders beside the Compose file on `node` that are empty or hold only configuration, and are not the project's live ones.
 * They are left out only if the project is to run with other data, or on other hosts. The deploy then applies their files as edits.
 */
export function withoutCheckout(
  survey: DataSurvey,
  request: DeployInquiry['request'],
  on: Placement['on'] | undefined,
  node: string,
): DataSurvey {
  const { folder } = request
  if (folder === undefined || on?.kind === 'all') return survey
  const { pool, homes, refilled, withNewFolders = [] } = survey
  const placesOn = (hosts: readonly Home[] = []) => hosts.find((home) => home.node === node)?.places ?? {}
  const unused = placesOn(withNewFolders.includes(node) ? homes : refilled)
  const isInPool = (key: string): boolean =>
    Object.keys(pool?.places ?? {}).some((each) => areOverlapping(each, key))
  const isPlacedElsewhere = on?.kind === 'nodes' ? !on.nodes.includes(node) : homes.length > 1
  // On the pool's own host, a folder that the pool lacks is copied into the pool, so it stays in the survey.
  const runsElsewhere = pool === undefined ? isPlacedElsewhere : pool.node !== node
  const keys = Object.entries(placesOn(homes))
    .filter(([key, place]) => isBeside(folder, key, place) && holdsNoData(request, key))
    .flatMap(([key]) => (isInPool(key) || (runsElsewhere && key in unused) ? key : []))
  const withoutThem = (hosts: readonly Home[]): Home[] =>
    hosts.flatMap((home) => {
      const places = home.node === node ? without(home.places, ...keys) : home.places
      return Object.keys(places).length > 0 ? { ...home, places } : []
    })
  return { ...survey, homes: withoutThem(homes), ...(refilled && { refilled: withoutThem(refilled) }) }
}

/** Tells whether the data that were found for a mount lie within this deploy's folder. A request says nothing about the files of any other. */
function isBeside(folder: string, key: string, place: DataPlace): boolean {
  const { kind, rest } = splitKey(key)
  const path = posix.resolve(folder, rest)
  return kind === 'folder' && 'path' in place && place.path === path && pathBelow(folder, path) !== null
}

/** Tells whether a folder beside the Compose file is empty, or holds only configuration files that the deploy has sent along. */
function holdsNoData({ filledFolders, writableFolders }: DeployInquiry['request'], key: string): boolean {
  if (filledFolders === undefined) return false
  const offered = writableFolders?.find((each) => each.key === key)
  if (offered === undefined) return !filledFolders.some((each) => each.key === key)
  return offered.isConfiguration === true && offered.skipped.length === 0
}
