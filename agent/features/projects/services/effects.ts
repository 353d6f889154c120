import { isDeepStrictEqual } from 'node:util'
import { historyOf, originsOf } from '../../../../providers/projects/data/changes/origins.ts'
import { scheduleText } from '../../../../providers/projects/jobs/schedule-text.ts'
import { itemText, serviceOf } from '../../../../providers/projects/model/data-keys.ts'
import { restartsWithOtherGroup } from '../../../../providers/projects/model/groups.ts'
import { earlyJobsOf, isTrackedJob, whyInEveryCopy } from '../../../../providers/projects/model/job-rule.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { isPooled } from '../../../../providers/projects/model/pooled.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { copiesOf, versionOf } from '../../../../providers/projects/model/record.ts'
import type { DataItem, ServiceShape, Version } from '../../../../providers/projects/model/version.ts'
import { LINKED, whyStopsFirst } from '../../../../providers/projects/runner/update/stop-first.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { parallelismOf } from '../../../../providers/projects/schedule/parallelism.ts'
import type { DeployPlan } from '../contract/deploy/plan.ts'
import { editedFolderOf } from '../edits/remarks.ts'
import { changedKeys } from '../planning/changed-keys.ts'
import { declaredVolumes, knownItems } from '../planning/image-volumes.ts'
import type { DeployInquiry } from '../planning/inquiry.ts'
import { outlinesOf, type ServiceOutline } from '../planning/outline.ts'
import type { DeployChange, DeployStep } from '../planning/step.ts'
import { conversionOf } from '../standby/survival.ts'

/* What a plan says about each service: here whether it starts, stays or stops first, and in `distinct-names.ts` which name it gets. */

type Effect = Omit<DeployPlan['services'][number], 'name'>

/** The facts from which a deploy plan works out what happens to each service. */
interface Replacing {
  readonly inquiry: DeployInquiry
  readonly change: DeployChange
  readonly running: Version | undefined
  /** The configuration hashes of the running version's services, if they are known. */
  readonly earlier: DeployInquiry['outlines'] | undefined
  readonly carried: readonly DataItem[]
}

/** The deploy step that compares each service with its running version, and says if it starts, stays, stops first or overlaps with the old one. */
export const COMPARE_SERVICES: DeployStep = {
  async inquire({ name, request, analysis: { shape } }, { store }) {
    const old = store.projects.values.get(name)
    const current = old && versionOf(old, old.current)
    const running = current && store.bundle(current.bundle)
    const outlines =
      shape.services.length > 0 ? await outlinesOf(request.bundle, name, shape, shape.names) : new Map()
    if (!running) return { outlines }
    const { names, byHost } = current.shape
    return {
      outlines,
      before: {
        bundle: current.bundle,
        outlines: await outlinesOf(running, name, current.shape, names, !byHost),
      },
    }
  },
  review: (inquiry, change, { clusterOf }) => ({ services: serviceEffects(inquiry, change, clusterOf()) }),
}

/** Returns what a deploy does to each service, such as starting, replacing or removing it. */
function serviceEffects(
  inquiry: DeployInquiry,
  change: DeployChange,
  cluster: Cluster,
): DeployPlan['services'] {
  const { old, next, version, hosts } = change
  const running = old?.wanted === 'running' ? versionOf(old, old.current) : undefined
  const isNewVersion = running?.number !== version.number
  const earlier = inquiry.before?.bundle === running?.bundle ? inquiry.before?.outlines : undefined
  const carried = old === null || !isNewVersion ? [] : carriedItems(old, knownItems(inquiry, version))
  const replacing = { inquiry, change, running, earlier, carried }
  const changed = changedServices(replacing)
  const reports = [...cluster.reportsOf(next.name).values()].flatMap(({ downMs }) => downMs ?? [])
  const downMs = reports.length === 0 ? null : Math.round(Math.max(...reports))
  const isAdopted =
    running === undefined && inquiry.survey?.plain.some((each) => each.running && hosts.includes(each.node))
  const turns = turnsText(change)
  const effectOf = (service: ServiceShape): Effect => {
    const { name, isJob, schedule } = service
    const before = running?.shape.services.find((each) => each.name === name)
    if (schedule) {
      const text = `runs ${scheduleText(schedule)}${modeOf(next).hasDataPerCopy ? ', with the data of one copy only' : ''}`
      return effect('run', text, isDeepStrictEqual(before?.schedule, schedule) ? changed.get(name) : text)
    }
    if (isJob) {
      const text = jobText(service, change, knownItems(inquiry, version))
      return isNewVersion ? effect('run', text, text) : effect('unchanged', 'keeps running')
    }
    if (before === undefined && !isAdopted) return effect('start', 'starts', 'will start')
    const why = before === undefined ? 'plain Compose runs it now' : changed.get(name)
    if (why === undefined) return keptEffect(service, replacing, changed)
    const brief = before === undefined ? 'taken over from plain Compose' : why
    const obstacle = obstacleOf(service, replacing)
    if (obstacle !== null)
      return { ...effect('stop-first', `${why}; it stops first${turns}, since ${obstacle}`, brief), downMs }
    const text = `${why}; the new container gets healthy before the old one stops${turns}`
    if (declaredVolumes(inquiry, version, name) !== undefined) return effect('side-by-side', text, brief)
    const stopsIf = 'the new image declares a VOLUME'
    return { ...effect('side-by-side', `${text}, unless ${stopsIf}`, brief), stopsIf }
  }
  const { services } = version.shape
  const gone = (running?.shape.services ?? []).filter(
    ({ name }) => !services.some((each) => each.name === name),
  )
  return [
    ...services.map((service) => ({ name: service.name, ...effectOf(service) })),
    ...gone.map(({ name }) => ({
      name,
      ...effect('remove', 'is no longer in the files; its data are kept', 'removed; the data are kept'),
    })),
  ]
}

/** Returns what a deploy does to a service whose containers already match the new version. */
function keptEffect(
  service: ServiceShape,
  replacing: Replacing,
  changed: ReadonlyMap<string, string>,
): Effect {
  const { inquiry, change, earlier } = replacing
  const [was, is] = [earlier, inquiry.outlines].map((each) => each?.get(service.name)?.replicas)
  const scaled = was === undefined || was === is ? undefined : `scaled from ${was} to ${is} containers`
  const direction = conversionOf(change.next)
  if (direction !== null) return effect('stop-first', `stops while the data are copied ${direction}`, scaled)
  const text = scaled ? `is ${scaled}` : 'keeps running'
  const other = service.reliesOn?.find((each) => changed.has(each))
  if (other === undefined) return effect('unchanged', text, scaled)
  const stopsIf = `"${other}" gets another address`
  return {
    ...effect('unchanged', `${text}; it is replaced only if ${stopsIf}`, scaled),
    ...(obstacleOf(service, replacing) !== null && { stopsIf }),
  }
}

/** Returns why a service would stop before its new container starts; null if it would not. */
function obstacleOf(
  { name, stopsFirst }: ServiceShape,
  { inquiry, change, earlier, carried }: Replacing,
): string | null {
  const { old, next, version } = change
  const outline = inquiry.outlines.get(name)
  const isGuarded = [old, next].some((each) => each !== null && modeOf(each).isGuarded)
  // If the project moves to other hosts, its old containers need not stop first, unless it must never run twice at the same time.
  if (isRelocated(change))
    return whyStopsFirst({ name, stopsFirst: null }, { project: next, data: [], isGuarded })
  if (
    stopsFirst === null &&
    carried.some(({ scope, services }) => scope === 'local' && services.includes(name))
  )
    return 'its data must be at rest'
  if (stopsFirst === null && editedFolderOf(inquiry, name)) return 'its files are written while it is stopped'
  const known = knownItems(inquiry, version)
  // A host refuses an image that drops a VOLUME with data, so a new image that no host has yet is assumed to keep the old image's VOLUMEs.
  const stored = declaredVolumes(inquiry, version, name)
    ? []
    : next.homes.flatMap(({ places }) => Object.keys(places))
  const assumed = stored
    .filter((key) => !known.some((item) => item.key === key))
    .map((key) => ({ key, scope: 'local' as const }))
  const isRenewed = [...(earlier?.get(name)?.networks ?? [])].some(([network, was]) =>
    inquiry.outlines.values().some(({ networks }) => (networks.get(network) ?? was) !== was),
  )
  return (
    whyStopsFirst(
      { name, stopsFirst: stopsFirst ?? (outline?.isLinked ? LINKED : null) },
      { project: next, data: [...known, ...assumed], isGuarded },
    ) ?? (isRenewed ? 'its network is created again' : null)
  )
}

/** Tells whether a deploy moves the project to entirely different hosts, keeping none of its present ones. */
function isRelocated({ old, hosts }: DeployChange): boolean {
  const copies = old?.current == null ? [] : copiesOf(old)
  return copies.length > 0 && hosts.length > 0 && !copies.some(({ node }) => hosts.includes(node))
}

/** Says for a deploy plan on which hosts a one-off job runs, and at which point of a rollout in which two versions run side by side. */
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
  const why = whyInEveryCopy(job, {
    shape,
    data,
    homes: next.homes,
    placement: next.placement,
    hasDataPerCopy: hosts.length > 1,
  })
  if (why !== null) return `${runs} in every copy, since ${why}`
  return `${runs} once in the cluster${hosts.length > 0 ? `, on ${hosts.length > 1 ? 'one of ' : ''}${hosts.join(', ')}` : ''}`
}

/** Says how many hosts a rollout updates at a time, worded as the end of a sentence in the deploy plan. */
function turnsText({ next, hosts }: DeployChange): string {
  if (next.rollout === null || hosts.length < 2) return ''
  const { copies, overlaps } = parallelismOf(next, next.rollout, hosts.length)
  const turns =
    copies === 1
      ? 'on one host after the other'
      : `on one host and then on up to ${copies} of ${hosts.length} at a time`
  return overlaps ? `; it starts ${turns}, and all may switch together` : `, ${turns}`
}

function effect(action: Effect['action'], text: string, change?: string): Effect {
  return { action, text, downMs: null, ...(change && { change }) }
}

/** Returns the volumes and folders that a deploy relocates because their scope, such as `local`, changes. That needs new containers. */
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

/** Returns the services that need new containers, each with the reason. Hosts make the real decision, so a service is included when in doubt. */
function changedServices(replacing: Replacing): ReadonlyMap<string, string> {
  const { inquiry, change, running } = replacing
  const { outlines } = inquiry
  const { services } = change.version.shape
  const changed = new Map<string, string>()
  if (running === undefined) return changed
  for (const [name, outline] of outlines) {
    const why =
      whyChanged(name, outline, running, replacing) ?? whyAllChange(change) ?? whyRelabelled(name, change)
    if (why !== null) changed.set(name, why)
  }
  // The loop also visits the services that it adds to the map, so a replacement spreads along chains of dependent services.
  for (const other of changed.keys()) {
    for (const [name, { follows }] of outlines)
      if (follows.includes(other) && !changed.has(name)) changed.set(name, `it is tied to "${other}"`)
    // A new container that starts beside the old one always gets another IP address, so the services that rely on that address are replaced too.
    const shape = shapeOf(running, other) && shapeOf(change.version, other)
    if (shape === undefined || obstacleOf(shape, replacing) !== null) continue
    for (const { name, reliesOn } of services)
      if (reliesOn?.includes(other) && !changed.has(name))
        changed.set(name, `"${other}" gets another address`)
  }
  return changed
}

function whyChanged(
  name: string,
  outline: ServiceOutline,
  running: Version,
  { inquiry, change: { version }, earlier, carried }: Replacing,
): string | null {
  if (running.number === version.number) return null
  const imageOf = (each: Version) => each.images[shapeOf(each, name)?.image ?? '']?.reference
  const item = carried.find(({ services }) => services.includes(name))
  const before = earlier?.get(name)
  const isRedefined = before?.fingerprint !== outline.fingerprint
  const edited = editedFolderOf(inquiry, name)
  const changes = [
    ...(imageOf(running) === imageOf(version) ? [] : ['its image']),
    ...(isRedefined && before ? changedKeys(before.keys, outline.keys) : []),
    ...(edited === undefined ? [] : [`files in ${edited}`]),
    ...outline.secrets
      .filter(
        (each) => before?.secrets.includes(each) !== false && running.secrets[each] !== version.secrets[each],
      )
      .map((each) => `the secret "${each}"`),
  ]
  if (changes.length === 1) return `${changes[0]} ${edited === undefined ? 'has' : 'have'} changed`
  if (changes.length > 1) return `${changes.slice(0, -1).join(', ')} and ${changes.at(-1)} have changed`
  if (before && before.routing !== outline.routing) return 'its routes have changed'
  if (isRedefined) return 'its settings or files have changed'
  if (shapeOf(running, name)?.setsOwners !== shapeOf(version, name)?.setsOwners)
    return 'its secrets and configs get their owners and modes'
  if (item !== undefined) return `${itemText(item.key)} is now ${item.scope}`
  return restartsWithOtherGroup(version.shape, name) ? 'it is tied to a service of another group' : null
}

/** Returns why a change of placement replaces all containers of a project, even without a new version; null if it does not. */
function whyAllChange(change: DeployChange): string | null {
  const { old, next, hosts } = change
  if (isRelocated(change)) return `it moves to ${hosts.join(', ')}`
  // Starting or ending a lease needs new containers, as the watchdog container finds them by label. Projects on a btrfs pool always have those labels.
  if (old === null || isPooled(old) || modeOf(old).isGuarded === modeOf(next).isGuarded) return null
  return modeOf(next).isGuarded ? 'it now runs under a lease' : 'it no longer runs under a lease'
}

/** Returns why toggling `--confirm-writes` replaces a routed service: it changes a label. Null without a btrfs pool, as leaving one replaces it anyway. */
function whyRelabelled(name: string, { old, next, version }: DeployChange): string | null {
  const [was, is] = [old, next].map((each) => each?.standby?.writes !== undefined)
  if (was === is || !isPooled(next) || !shapeOf(version, name)?.isRouted) return null
  return is ? 'its writes are now confirmed' : 'its writes are no longer confirmed'
}

function shapeOf({ shape }: Version, name: string): ServiceShape | undefined {
  return shape.services.find((each) => each.name === name)
}
