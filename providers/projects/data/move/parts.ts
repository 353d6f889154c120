import { unlessStatus } from '../../../docker/engine/refusals.ts'
import { COMPOSE_LABELS } from '../../../docker/labels/compose-labels.ts'
import { itemText, splitKey } from '../../model/data-keys.ts'
import { ProjectError, refused } from '../../model/errors.ts'
import { LABELS } from '../../model/labels.ts'
import type { Move, Project } from '../../model/project.ts'
import { pathBelow } from '../../spec/mounts.ts'
import { demandNoNewerBackup } from '../checks/backups.ts'
import { requireMovableLinks } from '../checks/nested-links.ts'
import { demandCurrent, demandMounted, demandPresent } from '../checks/presence.ts'
import { demandSameVolumes } from '../checks/volume-markers.ts'
import type { DataHost } from '../host/data-host.ts'
import { demandSameFolders } from '../identity/stamps.ts'
import { holds, homeOf, pickPlaces, placeList } from '../places.ts'
import { settle } from '../settle/settle.ts'
import { itemsOf } from '../storage/items.ts'
import { probeContents } from '../storage/lookups.ts'
import type { MovedItem } from '../transfer/wire.ts'
import { requireUnused } from '../usage/users.ts'

/** Lists the volumes and folders that a move copies, and checks that all are on this host. Unused ones are included: a rollback may need them. */
export async function listMovedItems(
  host: DataHost,
  project: Project,
  move: Move,
  signal: AbortSignal,
): Promise<readonly MovedItem[]> {
  const { name } = project
  const all = await host.marks.alone(name, async () => {
    const settled = await settle(host, project, signal)
    demandNoNewerBackup(host, project, settled)
    return settled
  })
  const marks = { ...all, left: all.left.filter(({ id, isFinal }) => isFinal || id !== move.id) }
  const version = project.versions.find(({ number }) => number === project.current) ?? project.versions.at(-1)
  // If this host lacks the version's images, their `VOLUME`s are unknown, so every anonymous volume counts as used.
  const exact = version && (await itemsOf(host.storage, version, signal).catch(unlessStatus(404)))
  const items = exact ?? version?.shape.data ?? []
  const local = items.filter(({ scope }) => scope === 'local')
  const ofDriver = local.find(({ volume }) => volume?.hasDriver)
  if (ofDriver !== undefined)
    throw refused(
      `${itemText(ofDriver.key)} has a driver or driver_opts, so it cannot be copied. If all hosts reach its data, list it in x-constellation.shared`,
    )
  // The marker files are read besides the project's record, which learns of a new volume or folder only a moment after this host has created it.
  const recent = pickPlaces(marks.used?.places, (_, key) => local.some((item) => item.key === key))
  const parts: MovedItem[] = []
  const places = { ...recent, ...homeOf(project, host.node)?.places }
  await requireMovableLinks(host, project, places, signal)
  const contentOf = await probeContents(
    host.storage,
    local.flatMap(({ key }) => (key.startsWith('path:') && places[key]) || []),
    signal,
  )
  for (const [key, place] of Object.entries(places)) {
    const item = items.find((each) => each.key === key)
    if ((item !== undefined && item.scope !== 'local') || move.rejoins?.[key]) continue
    const isUsed = item !== undefined || (!exact && key.startsWith('anonymous:'))
    if (!isUsed && (key.startsWith('path:') || !(await host.storage.has(place, signal)))) continue
    demandCurrent(host, name, place, marks)
    if ('path' in place) demandMounted(host, name, place.path, marks)
    parts.push({
      key,
      place,
      isFile: key.startsWith('path:') && contentOf(place) === 'file',
      bytes: 0,
      within: null,
    })
  }
  await demandPresent(
    host,
    project,
    parts.map(({ key, place }) => ({ item: { key, scope: 'local' }, place })),
    marks,
    signal,
  )
  const used = parts.filter(({ key }) => local.some((item) => item.key === key))
  const usedPlaces = Object.fromEntries(used.map(({ key, place }) => [key, place]))
  await demandSameVolumes(host, project, usedPlaces, marks, signal)
  // The check for replaced data folders is made only while the project still runs, because later it would lengthen the move's downtime.
  if (version !== undefined && move.step === 'preparing')
    await demandSameFolders(host, { project, version, places: usedPlaces }, marks, signal)
  const hasMetadata = (await host.moveHelpers?.get().canRun(signal)) ?? false
  return parts.map((part) => {
    const within = outerOf(part, parts)
    // Absolute bind mounts are not copied incrementally: that deletes files, and both hosts might see the same files at such a path.
    return {
      ...part,
      within,
      hasMetadata,
      hasPasses: host.moveHelpers !== undefined && within === null && !part.key.startsWith('path:'),
    }
  })
}

/** Checks that nothing else uses the data that a move copies and, unless `mayRun`, that none of the project's own containers runs. */
export async function demandRest(
  host: DataHost,
  name: string,
  parts: readonly Pick<MovedItem, 'place'>[],
  mayRun: boolean,
  signal: AbortSignal,
): Promise<void> {
  const running = mayRun ? [] : await host.storage.listContainers({}, signal)
  const own = running.find(
    ({ Labels }) => Labels[LABELS.project] === name || Labels[COMPOSE_LABELS.project] === name,
  )
  if (own !== undefined)
    throw new ProjectError(
      'PRJ_FAILED',
      `the container ${JSON.stringify(own.Names[0]?.slice(1))} on ${host.node} still runs`,
    )
  await requireUnused(host, name, placeList(parts), 'take-away', signal)
}

/** Returns the outermost moved folder that contains this item, and so is copied with it. For a volume with several keys, returns its first key. */
function outerOf({ key, place }: MovedItem, parts: readonly MovedItem[]): MovedItem['within'] {
  const first = 'volume' in place ? parts.find((each) => holds(each.place, place)) : undefined
  if (first !== undefined && first.key !== key) return { key: first.key, subpath: '' }
  const ways = parts.flatMap((outer) => {
    const isAlike = splitKey(outer.key).kind === splitKey(key).kind
    const subpath =
      isAlike && 'path' in place && 'path' in outer.place && pathBelow(outer.place.path, place.path)
    return subpath ? [{ key: outer.key, subpath }] : []
  })
  return ways.toSorted((a, b) => b.subpath.length - a.subpath.length)[0] ?? null
}
