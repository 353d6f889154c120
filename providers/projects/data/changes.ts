import type { Home } from '../project.ts'
import { pathBelow } from '../spec/mounts.ts'
import type { DataItem, ProjectShape } from '../version.ts'
import { type DataLocations, nestedPlace, splitKey } from './places.ts'

/** Something that the plan of a deploy says. */
export interface DataRemark {
  readonly where: null
  readonly message: string
  readonly remedy: string
}

export interface DataChanges {
  /** A service would find an empty place where it had its data. */
  readonly refusals: readonly DataRemark[]
  /** Data that are new, mounted elsewhere, or no longer used. */
  readonly notes: readonly DataRemark[]
}

type Layout = Pick<ProjectShape, 'services' | 'data'>

const ANEW = 'to go on without the old data, remove the project, which keeps them, and deploy it again'

/**
 * What a new version does to the data in `homes`. The `VOLUME`s of a service's images must be among the `data` of both layouts, or of
 * neither. A plan knows them only for images that some host has, so hosts ask again before they start anything.
 */
export function dataChanges(
  before: Layout,
  after: Layout,
  homes: readonly Pick<Home, 'places'>[],
): DataChanges {
  const places: DataLocations = Object.assign({}, ...homes.map((home) => home.places))
  const had = before.data.filter(({ key, scope }) => scope === 'local' && key in places)
  // The volume of an image counts as staying, unless its service goes or the files now mount something over it.
  for (const key of Object.keys(places).filter((each) => !before.data.some((item) => item.key === each))) {
    const service = serviceOf(key)
    if (has(before, service) && !covers(before, key) && (!has(after, service) || covers(after, key)))
      had.push({ key, scope: 'local', services: [service] })
  }
  const dropped = had.filter((old) => !after.data.some((item) => goesOn(old, item, places)))
  const added = after.data.filter(
    (item) =>
      item.scope === 'local' && !(item.key in places) && !had.some((old) => goesOn(old, item, places)),
  )
  const refusals: DataRemark[] = []
  const notes: DataRemark[] = []
  const refuse = (message: string, remedy: string) =>
    refusals.push({ where: null, message, remedy: `${remedy}; ${ANEW}` })
  const note = (message: string, remedy: string) => notes.push({ where: null, message, remedy })

  for (const item of added) {
    if (before.data.some(({ key }) => key === item.key)) continue
    const isNear = (old: DataItem) =>
      old.services.some((service) => item.services.includes(service) || !has(after, service)) ||
      usesOf(before, old).some(({ target }) => usesOf(after, item).some((use) => use.target === target))
    const isInstead = (old: DataItem) =>
      usesOf(before, old).some((was) => usesOf(after, item).some((use) => use.at === was.at))
    const old = had.find(isInstead) ?? dropped.find(isNear)
    if (nestedPlace(item.key, places) === 'scattered')
      refuse(
        `${itemText(item.key)} would lack the data of the folders within it`,
        'bind those one by one, as before',
      )
    else if (old !== undefined)
      refuse(
        `${itemText(item.key)} would take the place of ${itemText(old.key)}, without its data`,
        keepText(old.key),
      )
    else if (homes.length > 0 && !item.key.startsWith('path:') && !item.volume?.isExternal)
      note(`${itemText(item.key)} is new, and begins empty`, 'nothing to do if that is meant')
  }
  for (const old of had) {
    const item = after.data.find(({ key }) => key === old.key)
    if (item === undefined) continue
    const [was, is] = [usesOf(before, old), usesOf(after, item)]
    const moved = was.find(
      ({ at, service }) => !is.some((use) => use.at === at) && is.some((use) => use.service === service),
    )
    if (item.scope === 'local' && !goesOnAsNamed(old, item, places))
      refuse(
        `${itemText(old.key)} gets another name in the engine, but its data do not`,
        'keep its "name" as it was',
      )
    else if (item.scope !== 'local')
      note(
        `${itemText(old.key)} is now ${item.scope}, but nothing copies its data to other hosts`,
        'copy what they need yourself',
      )
    else if (moved !== undefined)
      note(
        `${itemText(old.key)} is no longer mounted at ${JSON.stringify(moved.at)}`,
        'make sure that the service looks for its data at the new path',
      )
  }
  for (const old of dropped) {
    const service = serviceOf(old.key)
    const isNew = (name: string) => !has(before, name)
    const heir = after.services.find(
      ({ name, image }) => isNew(name) && image === has(before, service)?.image,
    )
    const gainsData = (name: string) => added.some((item) => item.services.includes(name))
    const isOfImage = has(after, service) && !covers(before, old.key) && !covers(after, old.key)
    const target = JSON.stringify(splitKey(splitKey(old.key).rest).rest)
    if (heir !== undefined && !has(after, service) && !gainsData(heir.name))
      refuse(`the service "${heir.name}" would begin without ${itemText(old.key)}`, keepText(old.key))
    else if (isOfImage && !gainsData(service))
      refuse(
        has(after, service)?.schedule
          ? `with a schedule, the VOLUME of "${service}" at ${target} lasts for one run, so the job would begin without the data there`
          : `the image of "${service}" no longer declares a VOLUME at ${target}, so the service would begin without the data there`,
        `to keep them, add ${target} to the "volumes" of that service`,
      )
    else note(`${itemText(old.key)} is no longer used`, 'its data stay on their host')
  }
  return { refusals, notes }
}

/** Such as `the volume "db"`. */
export function itemText(key: string): string {
  const { kind, rest } = splitKey(key)
  if (kind !== 'anonymous') return `the ${kind} ${JSON.stringify(rest)}`
  const { kind: service, rest: target } = splitKey(rest)
  return `the volume of "${service}" at ${JSON.stringify(target)}`
}

function keepText(key: string): string {
  return key.startsWith('anonymous:')
    ? 'keep the name of the service, and an image and mounts that have its data at that path'
    : `mount ${itemText(key)} as before`
}

/** Whether `item` has the data of `old`, or a part of them. */
function goesOn(old: DataItem, item: DataItem, places: DataLocations): boolean {
  const place = places[old.key]
  if (item.key === old.key) return true
  if (place !== undefined && 'volume' in place) return item.volume?.name === place.volume
  const [was, is] = [splitKey(old.key), splitKey(item.key)]
  if (was.kind !== is.kind || nestedPlace(item.key, places) === 'scattered') return false
  return pathBelow(was.rest, is.rest) !== null || pathBelow(is.rest, was.rest) !== null
}

function goesOnAsNamed(old: DataItem, item: DataItem, places: DataLocations): boolean {
  const [name, place] = [item.volume?.name ?? null, places[old.key]]
  return (
    name === null ||
    name === old.volume?.name ||
    (place !== undefined && 'volume' in place && place.volume === name)
  )
}

/** Where an item is mounted. `at` is `SERVICE:/TARGET`. */
function usesOf(
  { services }: Layout,
  { key }: DataItem,
): readonly Record<'service' | 'target' | 'at', string>[] {
  const { kind, rest } = splitKey(key)
  if (kind === 'anonymous') return [{ service: serviceOf(key), target: splitKey(rest).rest, at: rest }]
  return services.flatMap(({ name, mounts = [] }) =>
    mounts
      .filter((mount) => mount.key === key)
      .map(({ target }) => ({ service: name, target, at: `${name}:${target}` })),
  )
}

/** Whether the files mount something at the path of an anonymous volume. */
function covers(layout: Layout, key: string): boolean {
  const service = serviceOf(key)
  return has(layout, service)?.mounts?.some(({ target }) => key === `anonymous:${service}:${target}`) ?? false
}

/** The service that an anonymous volume belongs to; "" for other items. */
export function serviceOf(key: string): string {
  return key.startsWith('anonymous:') ? splitKey(splitKey(key).rest).kind : ''
}

function has({ services }: Layout, service: string): ProjectShape['services'][number] | undefined {
  return services.find(({ name }) => name === service)
}
