import { sharersOn } from '../../../../providers/projects/data/usage/sharing.ts'
import { selectorOf } from '../../../../providers/projects/model/data-keys.ts'
import { addressOf } from '../../../../providers/projects/model/groups.ts'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { isIncluded } from '../../../../providers/projects/model/pool-contents.ts'
import type { ChangeOutcome, Project } from '../../../../providers/projects/model/project.ts'
import {
  canaryPercent,
  isCanaryStalled,
  isOnAll,
  liveVersions,
  recordsAtHomes,
} from '../../../../providers/projects/model/record.ts'
import type { DataItem } from '../../../../providers/projects/model/version.ts'
import { whyStopsFirst } from '../../../../providers/projects/runner/update/stop-first.ts'
import { type Cluster, statusOf } from '../../../../providers/projects/schedule/cluster.ts'
import { whyLeftOut } from '../../../../providers/projects/schedule/every-host.ts'
import { followStatusOf } from '../../../../providers/projects/schedule/following.ts'
import {
  type CopySummary,
  canaryText,
  isPlaced,
  type ProjectStatus,
  summaryOf,
} from '../../../../providers/projects/schedule/summary.ts'
import { compareText } from '../../../../runtime/text.ts'
import { placeName } from '../cluster/place-names.ts'
import type { DeploySources } from '../cluster/sources.ts'
import type { ProjectDetail, ProjectSummary } from '../contract/answers.ts'

type Copy = ProjectDetail['copies'][number]

const time = (ms: number): string => new Date(ms).toISOString()

/** Returns the summary of a project that fills one line of the project list. */
export function projectSummary(
  project: Project,
  { state, text, ready, hosts }: ProjectStatus,
): ProjectSummary {
  const { name, wanted, current: version, placement } = project
  const ofGroup = project.partOf !== undefined && { address: addressOf(project) }
  return { name, ...ofGroup, state, text, wanted, version, placement, ready, hosts: hosts.toSorted() }
}

/** Returns the API's detailed view of a project, with all that a user who may read projects is allowed to see. */
export function projectDetail(
  project: Project,
  cluster: Cluster,
  summary: ProjectStatus = summaryOf(project, cluster),
): Omit<ProjectDetail, 'urls' | 'mayBeStale'> {
  const { rollout, move, versions, current } = project
  const moving = cluster.moveOf(project.name)
  const progress = moving?.id === move?.id ? moving : null
  const services = liveVersions(project).at(-1)?.shape.services ?? []
  const data = dataOf(project, cluster)
  const used = data.filter((item) => item.services.length > 0)
  const facts = { project, data: used, isGuarded: modeOf(project).isGuarded }
  const judged = rollout && canaryText(rollout)
  return {
    summary: projectSummary(project, summary),
    copies: copiesShown(project, summary, cluster),
    ...(isOnAll(project.placement) && { leftOut: [...whyLeftOut(project, cluster)] }),
    isPlaced: isPlaced(project, cluster),
    rollout: rollout && {
      ...{ from: rollout.from, to: rollout.to, strategy: rollout.strategy, step: rollout.step },
      reason: rollout.reason,
      ...(judged && {
        canary: {
          percent: canaryPercent(rollout),
          text: judged,
          isStalled: isCanaryStalled(rollout, cluster.nowMs),
        },
      }),
      since: time(rollout.sinceMs),
    },
    move: move && {
      ...{ id: move.id, from: move.from, to: move.to, step: move.step },
      ...(move.kind && { kind: move.kind }),
      ...(move.snapshot && { snapshot: move.snapshot }),
      ...(move.backup && { backup: move.backup.id }),
      ...(move.undoes && { undoes: move.undoes.of }),
      text: progress?.text ?? '',
      bytes: progress?.bytes ?? 0,
      since: time(move.sinceMs),
    },
    services: services.map(({ name, image, stopsFirst, isRouted, isJob, schedule }) => ({
      name,
      image,
      stopsFirst: whyStopsFirst({ name, stopsFirst }, facts),
      isRouted,
      isJob,
      ...(schedule && { schedule: schedule.cron }),
    })),
    data,
    history: versions.map(({ number, at, by, cause, isForSecrets, images, secrets, shape }) => ({
      ...{ number, at, by, cause },
      ...(isForSecrets && { isForSecrets }),
      isCurrent: number === current,
      ...(hasFailed(project, number) && { hasFailed: true }),
      images: Object.fromEntries(
        Object.entries(images).map(([name, { digest, reference }]) => [name, digest ?? reference]),
      ),
      secrets: Object.keys(secrets),
      ...(shape.routing && { domains: shape.routing.domains.map(({ name }) => name) }),
    })),
    outcomes: project.outcomes.map(outcomeOf),
  }
}

/** Lists what a project has on each host: its copies, then those that are leaving, then its spares. */
export function copiesShown(project: Project, summary: ProjectStatus, cluster: Cluster): Copy[] {
  return [...summary.copies.map(copyOf), ...draining(project, cluster)].sort(
    (a, b) => compareText(a.role, b.role) || compareText(a.node, b.node),
  )
}

/** Tells whether a version's rollout has failed. A project keeps only its latest outcomes, and a rollout that awaits `promote` has none yet. */
function hasFailed(project: Project, version: number): boolean {
  const { outcomes, failed = [], rollout, routeCheck } = project
  if (rollout?.to === version) return routeCheck?.version === version && routeCheck.isOver === true
  const outcome = outcomes.findLast(({ of }) => of === version)
  return outcome === undefined ? failed.includes(version) : outcome.result === 'failed'
}

/** Describes the sources of files, such as Git repositories, that a project is deployed from automatically or mounts as volumes. */
export function sourcesDetail(
  project: Project,
  sources: DeploySources,
): Pick<ProjectDetail, 'follows' | 'mounts'> {
  const { follows } = project
  const mounted = Object.entries(liveVersions(project).at(-1)?.shape.sources ?? {})
  const standing = follows && followStatusOf(project, follows, sources.get(follows.source)?.revisions.at(-1))
  return {
    ...(standing && {
      follows: {
        source: follows.source,
        path: follows.path,
        ...(follows.build && { build: follows.build }),
        ...standing,
        refusals: [...standing.refusals],
      },
    }),
    ...(mounted.length > 0 && { mounts: mounted.map(([volume, source]) => ({ volume, source })) }),
  }
}

function copyOf(copy: CopySummary): Copy {
  const { node, role, state, text, service, isPassing = false, assignment, report } = copy
  const { version, beside, isGuarded, sinceMs } = assignment
  const { running = null, downMs = null } = report ?? {}
  const awaited = state === 'working' && report?.awaited && { awaited: [...report.awaited] }
  return {
    node,
    role,
    state,
    text,
    version,
    running,
    beside,
    isGuarded,
    downMs,
    since: time(sinceMs),
    isPassing,
    ...(service && { service }),
    ...awaited,
    ...(state === 'working' && report?.pending && { pending: [...report.pending] }),
    ...(awaited && report.troubled && { troubled: [...report.troubled] }),
  }
}

/** Lists the replicas that still run on a host to which the project is no longer assigned, as when that host has come back after a failure. */
function draining({ name, assignments }: Project, cluster: Cluster): readonly Copy[] {
  return [...cluster.reportsOf(name).values()]
    .filter(({ node, running }) => running !== null && statusOf(cluster, node) === 'up')
    .filter(({ node }) => !assignments.some((each) => each.node === node))
    .map(({ node, running, downMs }) => ({
      ...{ node, running, downMs, version: null, beside: null, isGuarded: false, since: null },
      role: 'leaving',
      state: 'working',
      text: 'removes its containers',
    }))
}

/** Lists a project's volumes and folders with their locations, including image `VOLUME`s, which only hosts see, and leftovers of earlier versions. */
function dataOf(project: Project, cluster: Cluster): ProjectDetail['data'] {
  const left = project.homes.flatMap(({ places }) => Object.keys(places))
  const items: readonly DataItem[] = [
    ...left.map((key): DataItem => ({ key, scope: 'local', services: [] })),
    ...[...cluster.reportsOf(project.name).values()].flatMap(({ data }) => data),
    ...recordsAtHomes(project)
      .flatMap(liveVersions)
      .flatMap(({ shape }) => shape.data),
  ]
  const homes = project.homes.map((home) => ({
    ...home,
    sharers: sharersOn(project, home.node, cluster.projects),
  }))
  const originalsOf = (key: string) =>
    (project.excluded ?? [])
      .filter((each) => each.key === key)
      .map(({ node, place }) => ({ node, place: place ? placeName(place) : selectorOf(key) }))
  return [...new Map(items.map((item) => [item.key, item])).values()]
    .map(({ key, scope, services, isUnshipped }) => ({
      key,
      scope,
      ...(isUnshipped && { isUnshipped }),
      ...(isIncluded(project, key) && { isIncluded: true }),
      services: [...services],
      places:
        scope === 'excluded'
          ? originalsOf(key)
          : homes.flatMap(({ node, places, sharers }) => {
              const sharedWith = sharers.get(key)
              return places[key]
                ? { node, place: placeName(places[key]), ...(sharedWith && { sharedWith }) }
                : []
            }),
    }))
    .sort((a, b) => compareText(a.key, b.key))
}

function outcomeOf(outcome: ChangeOutcome): ProjectDetail['outcomes'][number] {
  const { of, result, text, atMs, code, node, service, reason, aftermath } = outcome
  return {
    of,
    result,
    text,
    at: time(atMs),
    ...(code && { code }),
    ...(node && { node }),
    ...(service && { service }),
    ...(reason && { reason }),
    ...(aftermath && { aftermath }),
  }
}
