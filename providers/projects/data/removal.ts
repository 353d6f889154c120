import { COMPOSE_LABELS } from '../../docker/labels/compose-labels.ts'
import { isPooled } from '../pooled.ts'
import type { DataPlace, Project } from '../project.ts'
import type { DataHost } from './data-host.ts'
import { newestVersionAt } from './marks.ts'
import { holds, splitKey, usualPlace } from './places.ts'
import { deletePlace, homeOf } from './settle.ts'

/**
 * Deletes the volumes and folders of a project on this host, also those that moves have left. These stay: external volumes,
 * absolute paths, shared data, volumes that another project has made or a container uses, and adopted folders outside of
 * `projects.data_dir`. Call it within `DataMarks.alone`. @throws DockerError
 */
export async function removeData(host: DataHost, project: Project, signal: AbortSignal): Promise<void> {
  const { storage, marks } = host
  const { name } = project
  const { used, left, copies } = await marks.read(name, signal)
  if (used !== null && used.versionAt > newestVersionAt(project)) {
    // A restore has brought back a removal that was asked for before these data were last used.
    host.log.warn({ project: name }, `the data of "${name}" stay, since a later deploy has used them`)
    return
  }
  const items = project.versions.flatMap(({ shape }) => shape.data)
  const usual = (item: (typeof items)[number]) => usualPlace(name, item, host.dataDir())
  const foreign = items.filter(
    ({ key, scope, volume }) => scope === 'shared' || volume?.isExternal || key.startsWith('path:'),
  )
  const isForeign = (key: string) =>
    splitKey(key).kind === 'path' || used?.foreign.includes(key) || foreign.some((item) => item.key === key)
  const known = [
    isPooled(project) ? undefined : homeOf(project, host.node),
    used,
    ...left,
    ...copies,
  ].flatMap((each) => Object.entries(each?.places ?? {}))
  // Compose has made these as the files say, so no mark has them.
  const ofCompose = items.filter(
    ({ scope, volume }) => volume && (scope === 'disposable' || volume.hasDriver),
  )
  // An isolated project has its absolute binds in folders of its own.
  const isPrivate = (key: string, place: DataPlace) =>
    key.startsWith('path:') && !holds(place, { path: splitKey(key).rest })
  const spared = [
    ...foreign.map(usual),
    ...known.flatMap(([key, place]) => (isForeign(key) && !isPrivate(key, place) ? [place] : [])),
  ]
  const all = [...known.map(([, place]) => place), ...ofCompose.map(usual)]
  for (const place of new Map(all.map((each) => [JSON.stringify(each), each])).values()) {
    if (spared.some((each) => holds(place, each) || holds(each, place))) continue
    const volume = 'volume' in place ? await storage.volume(place.volume, signal) : null
    const maker = volume?.Labels?.[COMPOSE_LABELS.project]
    const isOurs = maker === name || (maker === undefined && known.some(([, each]) => holds(each, place)))
    if ('path' in place || isOurs) await deletePlace(host, name, place, signal)
  }
  // What stays and is outdated must go on being known as that.
  const gone = []
  for (const place of left.flatMap((mark) => Object.values(mark.places)))
    if (!(await storage.has(place, signal))) gone.push(place)
  await marks.reuse(name, left, gone, signal)
  for (const { id } of copies) await marks.erase(name, `copy-${id}`, signal)
  await marks.erase(name, 'disks', signal)
  await marks.erase(name, 'used', signal)
}
