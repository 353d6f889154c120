import type { KvOperation } from '../../../../consensus/client.ts'
import { serviceOf } from '../../../../providers/projects/data/changes.ts'
import { canContinue } from '../../../../providers/projects/data/declared.ts'
import {
  type DataOrigin,
  firstKeyOf,
  historyOf,
  originsOf,
} from '../../../../providers/projects/data/origins.ts'
import { type DataLocations, nestedPlace } from '../../../../providers/projects/data/places.ts'
import { scheduleText } from '../../../../providers/projects/jobs/schedule-text.ts'
import { areOverlapping, itemText } from '../../../../providers/projects/model/data-keys.ts'
import { restartsWithOtherGroup } from '../../../../providers/projects/model/groups.ts'
import { earlyJobsOf, isTrackedJob, whyInEveryCopy } from '../../../../providers/projects/model/job-rule.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { isPooled } from '../../../../providers/projects/model/pooled.ts'
import type { DataPlace, Project } from '../../../../providers/projects/model/project.ts'
import { versionOf } from '../../../../providers/projects/model/record.ts'
import type { DataItem, ServiceShape, Version } from '../../../../providers/projects/model/version.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { parallelismOf } from '../../../../providers/projects/schedule/parallelism.ts'
import type { DeployPlan } from '../api/deploy/answers.ts'
import { placeName } from '../api/detail.ts'
import { declaredVolumes, knownItems } from './image-volumes.ts'
import type { DeployInquiry } from './inquiry.ts'

type Effect = Omit<DeployPlan['services'][number], 'name'>

/** A deploy, as the records before and after it. */
export interface DeployChange {
  readonly old: Project | null
  readonly next: Project
  /** The one that will run. */
  readonly version: Version
  readonly hosts: readonly string[]
  /** What must commit with `next`, besides its bundle. */
  readonly operations: readonly KvOperation[]
}

/** What happens to each service. */
export function serviceEffects(
  inquiry: DeployInquiry,
  change: DeployChange,
  cluster: Cluster,
): DeployPlan['services'] {
  const { old, next, version, hosts } = change
  const running = old?.wanted === 'running' ? versionOf(old, old.current) : undefined
  const isOnce = next.placement.isOnce || modeOf(next).isGuarded
  const carried = old === null ? [] : carriedItems(old, knownItems(inquiry, version))
  const changed = running && changedServices(inquiry, running, version, isOnce, carried)
  const reports = [...cluster.reportsOf(next.name).values()].flatMap(({ downMs }) => downMs ?? [])
  const downMs = reports.length === 0 ? null : Math.round(Math.max(...reports))
  const isAdopted =
    running === undefined && inquiry.survey?.plain.some((each) => each.running && hosts.includes(each.node))
  const turns = turnsText(change)
  const effectOf = (service: ServiceShape): Effect => {
    const { name, isJob, schedule, stopsFirst, reliesOn = [] } = service
    const before = running?.shape.services.find((each) => each.name === name)
    if (schedule) {
      const host = modeOf(next).hasDataPerCopy ? ', with the data of one copy only' : ''
      return effect('run', `runs ${scheduleText(schedule)}${host}`)
    }
    if (running?.number === version.number) return effect('unchanged', 'keeps running')
    if (isJob) return effect('run', jobText(service, change, knownItems(inquiry, version)))
    if (before === undefined && !isAdopted) return effect('start', 'starts')
    const why = before === undefined ? 'plain Compose runs it now' : changed?.get(name)
    if (why === undefined) {
      const other = reliesOn.find((each) => changed?.has(each))
      return effect(
        'unchanged',
        other ? `keeps running; it is replaced only if "${other}" gets another address` : 'keeps running',
      )
    }
    const copied = carried.find(({ scope, services }) => scope === 'local' && services.includes(name))
    const obstacle =
      stopsFirst ??
      (copied && 'its data must be at rest') ??
      (isOnce ? `${subjectOf(version)} runs only once` : null)
    if (obstacle === null)
      return effect('side-by-side', `${why}; the new container gets healthy before the old one stops${turns}`)
    return { action: 'stop-first', text: `${why}; it stops first${turns}, since ${obstacle}`, downMs }
  }
  const { services } = version.shape
  const gone = (running?.shape.services ?? []).filter(
    ({ name }) => !services.some((each) => each.name === name),
  )
  return [
    ...services.map((service) => ({ name: service.name, ...effectOf(service) })),
    ...gone.map(({ name }) => ({
      name,
      ...effect('remove', 'is no longer in the files; its data are kept'),
    })),
  ]
}

/** Says where a job runs, and when if two versions run side by side. */
function jobText(
  job: ServiceShape,
  { next, version: { shape }, hosts }: DeployChange,
  data: readonly DataItem[],
): string {
  const isEarly = earlyJobsOf(next).includes(job.name)
  const when = {
    rolling: '',
    canary: isEarly ? ' before the canary starts,' : ' when the canary is promoted,',
    'keep-old': isEarly ? ' before the new containers start,' : ' at the switch to the new version,',
  }[next.rollout?.strategy.kind ?? 'rolling']
  const runs = `runs to its end${when}`
  if (!isTrackedJob(shape, job)) return `${runs} on each host`
  const why = whyInEveryCopy(job, { shape, data, homes: next.homes, hasDataPerCopy: hosts.length > 1 })
  if (why !== null) return `${runs} in every copy, since ${why}`
  return `${runs} once in the cluster${hosts.length > 0 ? `, on ${hosts.length > 1 ? 'one of ' : ''}${hosts.join(', ')}` : ''}`
}

/** Says how many hosts are updated at a time, as the end of a sentence. */
function turnsText({ next, hosts }: DeployChange): string {
  if (next.rollout === null || hosts.length < 2) return ''
  const { copies, overlaps } = parallelismOf(next, next.rollout, hosts.length)
  const turns =
    copies === 1
      ? 'on one host after the other'
      : `on one host and then on up to ${copies} of ${hosts.length} at a time`
  return overlaps ? `; it starts ${turns}, and all may switch together` : `, ${turns}`
}

function effect(action: Effect['action'], text: string): Effect {
  return { action, text, downMs: null }
}

/** Returns the items that get another place because their scope changes, which takes new containers. */
function carriedItems(old: Project, items: readonly DataItem[]): readonly DataItem[] {
  const history = historyOf(old)
  const origins = originsOf(items, history)
  return items.filter((item) => {
    const origin = origins.get(item.key)
    if (item.scope !== 'local') return origin?.kind === 'stored' && serviceOf(item.key) !== ''
    if (origin?.kind !== 'declared') return false
    return serviceOf(item.key) !== '' || (isPooled(old) && !(origin.key in history.places))
  })
}

/** Why each service needs new containers. Hosts decide that by themselves, so in doubt it is among them. */
function changedServices(
  { outlines, before }: DeployInquiry,
  running: Version,
  next: Version,
  isOnce: boolean,
  carried: readonly DataItem[],
): ReadonlyMap<string, string> {
  const earlier = before?.bundle === running.bundle ? before.outlines : undefined
  const shapeOf = ({ shape }: Version, name: string) => shape.services.find((each) => each.name === name)
  const imageOf = (version: Version, name: string) =>
    version.images[shapeOf(version, name)?.image ?? '']?.reference
  const changed = new Map<string, string>()
  for (const [name, { fingerprint, secrets }] of outlines) {
    const secret = secrets.find((each) => running.secrets[each] !== next.secrets[each])
    const item = carried.find(({ services }) => services.includes(name))
    if (imageOf(running, name) !== imageOf(next, name)) changed.set(name, 'its image has changed')
    else if (earlier?.get(name)?.fingerprint !== fingerprint)
      changed.set(name, 'its settings or files have changed')
    else if (shapeOf(running, name)?.setsOwners !== shapeOf(next, name)?.setsOwners)
      changed.set(name, 'its secrets and configs get their owners and modes')
    else if (secret !== undefined) changed.set(name, `the secret "${secret}" has changed`)
    else if (item !== undefined) changed.set(name, `${itemText(item.key)} is now ${item.scope}`)
    else if (restartsWithOtherGroup(next.shape, name))
      changed.set(name, 'it is tied to a service of another group')
  }
  // The loop also meets the entries that it adds.
  for (const other of changed.keys()) {
    for (const [name, { follows }] of outlines)
      if (follows.includes(other) && !changed.has(name)) changed.set(name, `it is tied to "${other}"`)
    // A container that starts beside the old one never has its address.
    if (isOnce || shapeOf(next, other)?.stopsFirst !== null || shapeOf(running, other) === undefined) continue
    for (const { name, reliesOn } of next.shape.services)
      if (reliesOn?.includes(other) && !changed.has(name))
        changed.set(name, `"${other}" gets another address`)
  }
  return changed
}

/** Where each data item is or will be. */
export function dataEffects(
  inquiry: DeployInquiry,
  { old, next, version, hosts }: DeployChange,
): DeployPlan['data'] {
  const data = knownItems(inquiry, version)
  const created = next.rollout?.creates ?? []
  const found = new Set(next.homes.flatMap(({ places }) => Object.keys(places)))
  const originsOn = (node: string): ReadonlyMap<string, DataOrigin> =>
    originsOf(data, historyOf(next, next.homes.find((home) => home.node === node)?.places ?? {}))
  const history = historyOf(next)
  const used = [...originsOf(data, history)].flatMap(([key, origin]) => [key, origin.key])
  const isAlike = (a: string, b: string): boolean =>
    (serviceOf(a) === '' && areOverlapping(a, b)) ||
    firstKeyOf(a, history.places) === firstKeyOf(b, history.places)
  const others = [...found].filter((key) => !used.some((each) => isAlike(each, key)))
  const items = [...data, ...others.map((key): DataItem => ({ key, scope: 'local', services: [] }))]
  const isKnown = (node: string, key: string) =>
    old?.current != null && old.homes.some((home) => home.node === node && Object.hasOwn(home.places, key))
  const onHost = (node: string, { key, volume }: DataItem): string => {
    const origin = originsOn(node).get(key) ?? { kind: 'stored', key }
    const places = next.homes.find((home) => home.node === node)?.places ?? {}
    const place = places[origin.key] ?? nestedIn(key, places)
    const ran = old?.assignments.some((each) => each.node === node && each.role !== 'spare')
    if (origin.kind === 'declared' && origin.item.scope === 'disposable' && ran && !key.startsWith('path:')) {
      if (serviceOf(key) !== '' && old?.wanted !== 'running') return `begins empty on ${node}`
      if (!isPooled(next) || place === undefined)
        return `keeps the data that it has on ${node}${isPooled(next) ? ', which are copied into the pool' : ''}`
    }
    if (place !== undefined && next.standby?.epochs.length === 0)
      return `is copied into the pool on ${node} (from "${placeName(place)}")`
    if (place !== undefined && next.standby?.isWanted === false) return `is copied out of the pool on ${node}`
    if (place !== undefined)
      return `${isKnown(node, origin.key) || !(origin.key in places) ? 'stays' : 'is taken over as it is'} on ${node} ("${placeName(place)}")`
    if (created.some((each) => each.node === node && each.key === key))
      return `is missing on ${node}, and is created as an empty folder`
    return key.startsWith('path:') || volume?.isExternal
      ? `is what ${node} has there`
      : `begins empty on ${node}`
  }
  const textOf = (item: DataItem): string => {
    if (item.scope === 'shared') return `is declared the same on all hosts, so ${subjectOf(version)} may move`
    if (item.scope === 'disposable')
      return isPooled(next) && canContinue(item) && found.has(item.key)
        ? 'is declared disposable, so backups omit it; it leaves the pool only if you give it another name'
        : 'is declared disposable, so it begins empty on another host'
    const service = serviceOf(item.key)
    const isOfImage = service !== '' && !version.shape.data.some(({ key }) => key === item.key)
    if (others.includes(item.key) && (!isOfImage || declaredVolumes(inquiry, version, service) !== undefined))
      return 'is not used by this version; its data are kept'
    const places = hosts.map((node) => onHost(node, item)).join(', ')
    const origin = `is a VOLUME of the image of "${service}"${others.includes(item.key) ? ' so far' : ''}, and `
    const tie =
      hosts.length > 1
        ? 'each copy has its own, and stays with its host'
        : `${subjectOf(version)} stays with that host`
    return `${isOfImage ? origin : ''}${places}; ${next.standby?.isWanted ? 'the standby keeps a copy' : tie}`
  }
  return items.map((item) => ({ key: item.key, scope: item.scope, text: textOf(item) }))
}

function nestedIn(key: string, places: DataLocations): DataPlace | undefined {
  const place = nestedPlace(key, places)
  return place === null || place === 'scattered' ? undefined : place
}

/** Returns what a plan calls the services that are placed together. */
export function subjectOf({ shape }: DeployChange['version']): string {
  return shape.split === undefined ? 'the project' : 'the group'
}
