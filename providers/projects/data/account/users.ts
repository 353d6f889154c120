import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { CLUSTER_POLICY } from '../../backups/policy.ts'
import { ProjectError } from '../../errors.ts'
import { projectOf } from '../../groups/records.ts'
import type { DataPlace, Project } from '../../project.ts'
import { isRemoved } from '../../record.ts'
import type { DataHost } from '../data-host.ts'
import { holds, placeText } from '../places.ts'
import { type HostNames, hostNamesOf, overlapsIn } from './spellings.ts'
import { type PlaceUse, usesOfContainers, usesOfPolicy, usesOfRecord } from './uses.ts'

/** Somebody else who uses a place of a project, a folder above it or one below it. */
export interface PlaceUser extends PlaceUse {
  /** The place that was asked about. */
  readonly place: DataPlace
}

/**
 * `replace`: other data take the name of the place, as in a restore. `take-away`: the data leave it, as in a move, a conversion or a
 * deletion.
 */
export type Intent = 'replace' | 'take-away'

/**
 * Returns who else uses these places on this host: containers, running or not, other projects, and backup repositories. A read-only
 * mount of a folder above a place does not count, nor does a mount of the system. @throws DockerError
 * @param project the name of the record to which the places belong
 */
export async function usersOf(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  signal: AbortSignal,
): Promise<readonly PlaceUser[]> {
  if (places.length === 0) return []
  const { storage, node } = host
  const [containers, { Volumes }] = await Promise.all([
    storage.call(signal, (docker, abortSignal) => docker.listContainers({ all: true, abortSignal })),
    storage.call(signal, (docker, abortSignal) => docker.listVolumes({ abortSignal })),
  ])
  const here = { node, dataDir: host.dataDir() }
  const records = [...(host.records?.projects.values.values() ?? [])]
  const seen = usesOfContainers(containers)
  const all = [
    ...records.flatMap((record) => (isRemoved(record) ? [] : usesOfRecord(record, here, seen))),
    ...seen,
    ...[...(host.records?.backups.values.values() ?? [])].flatMap((policy) => usesOfPolicy(policy, here)),
  ]
  const own = ownNames(project, records)
  const uses = all.filter((use) => use.project === null || !own.includes(use.project))
  if (uses.length === 0) return []
  const names = await hostNamesOf(Volumes ?? [], [...places, ...uses.map(({ mount }) => mount)])
  const users = usersAmong(uses, places, names)
  const folderOf = ({ kind, mount }: PlaceUse) =>
    kind === 'repository' && 'path' in mount ? [mount.path] : []
  const repositories = await storage.existing(users.flatMap(folderOf), signal)
  return users.filter((user) => folderOf(user).every((path) => repositories.has(path)))
}

/** Returns those of the uses that count for each of the places. */
export function usersAmong(
  uses: readonly PlaceUse[],
  places: readonly DataPlace[],
  names: HostNames,
): readonly PlaceUser[] {
  const overlapOf = overlapsIn(names)
  return places.flatMap((place) =>
    uses.flatMap((use) => {
      const overlap = overlapOf(use.mount, place)
      return overlap === 'within' || (overlap === 'above' && use.isWriter) ? [{ ...use, place }] : []
    }),
  )
}

/** @throws ProjectError `PRJ_REFUSED` that names a user of the places and the way out; DockerError */
export async function requireUnused(
  host: DataHost,
  project: string,
  places: readonly DataPlace[],
  intent: Intent,
  signal: AbortSignal,
): Promise<void> {
  const refusal = refusalFor(await usersOf(host, project, places, signal), intent, host.node)
  if (refusal !== null) throw new ProjectError('PRJ_REFUSED', refusal)
}

/** Says which user stands in the way, and what to do about it; null if none does. */
export function refusalFor(users: readonly PlaceUser[], intent: Intent, node: string): string | null {
  // A reader that starts later finds the new data under the same name.
  const mayStay = ({ isWriter }: PlaceUser): boolean => intent === 'replace' && !isWriter
  const user = users.find((each) => !mayStay(each)) ?? users.find(({ isRunning }) => isRunning)
  if (user === undefined) return null
  const { kind, name, place, mount, isWriter } = user
  const isSame = holds(place, mount) && holds(mount, place)
  const what = `${placeText(place)}${isSame ? '' : ` through ${placeText(mount)}`}`
  if (kind === 'repository')
    return `${userText(user)} on ${node}, ${placeText(mount)}, shares its folder with ${placeText(place)}. Back up to another target, drop this one with --remove, and move its folder away`
  const remedies = {
    project: mayStay(user)
      ? `Stop it first: constellation projects stop ${name}`
      : 'Deploy that project without the mount, or remove it',
    container: mayStay(user)
      ? `Stop it first: docker stop ${shellQuote(name)}`
      : 'Remove that container, or create it again without the mount',
  }
  return `${userText(user)} on ${node} ${isWriter ? 'can write to' : 'reads'} ${what}. ${remedies[kind]}`
}

/** Such as `the project "photos"`. */
export function userText({ kind, name }: Pick<PlaceUse, 'kind' | 'name'>): string {
  if (kind !== 'repository') return `the ${kind} ${JSON.stringify(name)}`
  return `the backup repository of ${name === CLUSTER_POLICY ? 'the cluster' : JSON.stringify(name)}`
}

/** The other groups of a split project are users like any other, unless they are being removed. */
function ownNames(project: string, records: readonly Project[]): readonly string[] {
  const whole = projectOf(records.find(({ name }) => name === project) ?? { name: project })
  return [
    project,
    ...records.flatMap((each) => (projectOf(each) === whole && isRemoved(each) ? each.name : [])),
  ]
}
