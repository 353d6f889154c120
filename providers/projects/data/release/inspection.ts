import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { abridged } from '../../../../runtime/text.ts'
import { splitKey } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import { isPooled } from '../../model/pooled.ts'
import type { DataPlace, Project } from '../../model/project.ts'
import { versionOf } from '../../model/record.ts'
import type { ReleaseInspection } from '../../model/release.ts'
import type { DataItem } from '../../model/version.ts'
import { OF_THE_USER } from '../../spec/environment.ts'
import { requireMovablePlaces } from '../checks/immovable.ts'
import { demandPresent } from '../checks/presence.ts'
import type { DataHost } from '../host/data-host.ts'
import type { NameSwap, ProjectMarks } from '../marks/marks.ts'
import { planSwaps } from '../names/planning.ts'
import { helperOf } from '../names/renaming.ts'
import { adoptedFolders } from '../names/user-names.ts'
import { placeText } from '../place-text.ts'
import { type DataLocations, homeOf, usualPlace } from '../places.ts'
import { chooseExcludedPlace } from '../start/excluded.ts'
import { plainContainers } from '../storage/volumes.ts'
import { requireUnused } from '../usage/users.ts'
import { chooseFolder, type FolderQuestion } from './folder-choice.ts'
import { tagStates } from './placeholders.ts'

/** A request to a host to check whether, and in which folder, it can hand a project over to plain Compose. */
export interface InspectionRequest extends Pick<FolderQuestion, 'bundle' | 'records' | 'given' | 'cwd'> {
  /** The records of all service groups of the project, the main one first. */
  readonly groups: readonly [Project, ...Project[]]
}

/**
 * Finds out whether this host can hand a project to plain Compose, and how. It changes nothing.
 * @throws ProjectError with the way out if it cannot; DockerError
 */
export async function inspectRelease(
  host: DataHost,
  request: InspectionRequest,
  signal: AbortSignal,
): Promise<ReleaseInspection> {
  const { node, storage } = host
  const { groups, bundle } = request
  const [project] = groups
  await requireNoPlainRun(host, project.name, signal)
  const parts = []
  for (const record of groups) {
    const marks = await host.marks.alone(record.name, () => host.marks.read(record.name, signal))
    parts.push({ record, marks, places: homeOf(record, node)?.places ?? {} })
  }
  const places: DataLocations = Object.assign({}, ...parts.map((part) => part.places))
  const adopted = Object.assign({}, ...parts.map(({ marks }) => adoptedFolders(marks, host.dataDir())))
  const { folder, files, comparison } = await chooseFolder(
    host,
    { ...request, project, places, adopted },
    signal,
  )
  const shown: Record<string, string> = {}
  const notes: string[] = []
  const nameOf = (item: DataItem): DataPlace => {
    const { kind, rest } = splitKey(item.key)
    return kind === 'folder' ? { path: posix.resolve(folder, rest) } : usualPlace(project.name, item, '')
  }
  for (const { record, marks, places } of parts) {
    const version = versionOf(record, record.current)
    const required = (version?.shape.data ?? []).flatMap((item) => {
      const place = places[item.key]
      return place && item.scope === 'local' ? { item, place } : []
    })
    if (!isPooled(record)) await demandPresent(host, record, required, marks, signal)
    for (const [key, place] of Object.entries(places)) {
      const item = version?.shape.data.find((each) => each.key === key)
      const { kind } = splitKey(key)
      if (kind === 'anonymous') shown[key] = 'a stopped container, from which Compose takes it over'
      if (item?.scope !== 'local') continue
      if (kind === 'anonymous') continue
      const name = nameOf(item)
      if (!isDeepStrictEqual(name, place))
        await requireFreeName(host, record, { key, place, name }, marks, signal)
      shown[key] = 'volume' in name ? `the volume ${name.volume}` : name.path
    }
    for (const item of version?.shape.data.filter(({ scope }) => scope === 'excluded') ?? []) {
      const [{ place }, name] = [chooseExcludedPlace(host, record, item, marks), nameOf(item)]
      if (!isDeepStrictEqual(name, place))
        notes.push(
          `${placeText(place)} was excluded from the standby and stays where it is, so make sure that ${placeText(name)} leads to its files`,
        )
    }
    for (const [image, state] of version ? await tagStates(storage, version, signal) : [])
      if (state === 'newer')
        notes.push(`${node} has a newer image "${image}" than the one that runs, and Compose will use that`)
  }
  if (comparison.changed.length > 0)
    notes.push(
      `Compose will read the folder's ${abridged(comparison.changed, 3)}, which version ${project.current} has otherwise. An empty FOLDER would get the files that run`,
    )
  for (const name of Object.keys(bundle.variables).filter((each) => OF_THE_USER.has(each)))
    notes.push(`the files use $${name}, so run Compose as the user who has deployed them`)
  const target = { node, folder, ...(files && { files }) }
  return { target, variables: Object.keys(comparison.variables), places: shown, notes }
}

/** Checks that a volume or folder can be renamed as plain Compose expects. This comes before the handover to Compose, which cannot be undone. */
async function requireFreeName(
  host: DataHost,
  record: Project,
  { key, place, name }: Pick<NameSwap, 'key' | 'name'> & { readonly place: DataPlace },
  marks: ProjectMarks,
  signal: AbortSignal,
): Promise<void> {
  await requireUnused(host, record.name, [place], 'take-away', signal)
  const helper = helperOf(host)
  await requireMovablePlaces(
    host,
    [place, name],
    ({ kind }, each) =>
      each === name
        ? 'so it is never replaced; name another folder'
        : kind === 'file-server'
          ? 'so it is never renamed; name the folder that has it'
          : 'so it is never renamed; unmount that first',
    signal,
  )
  if ((await planSwaps(host, record.name, { id: 'plan', names: { [key]: name }, marks }, signal)).length > 0)
    return
  if ('path' in name && 'path' in place) {
    const [link, data] = await helper.run(
      'planNames',
      [[name.path, place.path], 'plan', host.dataDir()],
      signal,
    )
    // If the path that Compose expects is only a symlink to the project's data, the data may be renamed over that symlink.
    if (link && link.resolved === data?.resolved) return
  }
  await requireUnused(host, record.name, [name], 'replace', signal)
  throw refused(
    `${placeText(name)} on ${host.node} has data that are not the project's, and Compose would use them; move them aside${'path' in name ? ', or name another folder' : ''}`,
  )
}

/** Refuses to hand a project to plain Compose while Compose already runs its containers here. @throws ProjectError `PRJ_REFUSED`, DockerError */
export async function requireNoPlainRun(
  { storage, node }: DataHost,
  project: string,
  signal: AbortSignal,
): Promise<void> {
  const running = (await plainContainers(storage, project, signal)).filter(
    ({ State }) => !['created', 'exited', 'dead'].includes(State),
  )
  if (running.length === 0) return
  const names = running.map(({ Names }) => Names[0]?.slice(1)).join(' ')
  throw refused(
    `plain Compose runs containers of "${project}" on ${node}; stop them there with: docker stop ${names}`,
  )
}
