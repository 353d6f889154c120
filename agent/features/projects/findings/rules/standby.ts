import { placedService } from '../../../../../providers/projects/forecast/remedies.ts'
import {
  choicesIn,
  choicesText,
  hasKeptCopy,
  newerPlaceText,
} from '../../../../../providers/projects/model/divergence.ts'
import type { Advice } from '../../../../../providers/projects/model/errors.ts'
import { addressOf } from '../../../../../providers/projects/model/groups.ts'
import {
  dataHolderOf,
  epochOf,
  isPooled,
  type PooledProject,
  runsWithoutRoute,
} from '../../../../../providers/projects/model/pooled.ts'
import type { ChangeOutcome, Project } from '../../../../../providers/projects/model/project.ts'
import { isRemoved } from '../../../../../providers/projects/model/record.ts'
import { snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import type { PoolReport } from '../../../../../providers/projects/model/standby.ts'
import {
  type Cluster,
  isLost,
  nodeOf,
  statusOf,
  zoneOf,
} from '../../../../../providers/projects/schedule/cluster.ts'
import { whyDown } from '../../../../../providers/projects/schedule/eligibility.ts'
import { whyUnfitStandby } from '../../../../../providers/projects/schedule/fitness.ts'
import {
  poolReportOf,
  standbyCandidates,
} from '../../../../../providers/projects/schedule/standby/choosing.ts'
import {
  choicesWithBackup,
  divergenceOf,
  newerBackupIn,
  standbyGenerationOf,
} from '../../../../../providers/projects/schedule/standby/newer-data.ts'
import {
  copyText,
  standbyStatusOf,
  unconfirmedText,
} from '../../../../../providers/projects/schedule/standby/status.ts'
import { innerMountsOf, isStandbyReady } from '../../../../../providers/projects/schedule/standby/takeover.ts'
import { advice, command, inCode, setTo, setting } from '../../../../../providers/projects/spec/remedy.ts'
import { explained, type Finding } from '../../../../findings/finding.ts'
import { findingAbout, titleOf } from '../../cluster/named-findings.ts'
import { type ProjectFacts, reportOn } from './facts.ts'

const UNCONFIRMED = '; its writes are not confirmed now'
const TAKEOVER_TOLD_MS = 600_000

/** Reports a project whose primary host is lost, and whose standby does not take over by itself. */
export function findWaitingTakeover({ project, cluster, backups = [] }: ProjectFacts): readonly Finding[] {
  const status = standbyStatusOf(project, cluster)
  if (!isPooled(project) || status?.state !== 'waiting' || !isLost(cluster, status.holder)) return []
  const { holder, node } = status
  const about = { node: ifCordoned(cluster, holder), subject: project.name }
  const down = `${titleOf(project)} is down: ${whyDown(cluster, holder)}`
  const unfit = whyUnfitStandby(project, node, cluster)
  const backup = newerBackupIn(backups, standbyGenerationOf(project, cluster))
  if (backup !== undefined && statusOf(cluster, node ?? '') === 'up') {
    const seen = `${down}, and ${copyText(project, cluster)}; a backup has later writes`
    const remedy = `Bring ${holder} back, which keeps all that has reached its disk. Or make sure that it is off, and choose. ${choicesText(choicesWithBackup(project, backup))}.`
    return [findingAbout(project, 'project-takeover-waits', { ...about, seen, remedy })]
  }
  if (statusOf(cluster, node ?? '') === 'up' && poolReportOf(project, node, cluster)?.newestEpoch)
    return [
      findingAbout(project, 'project-takeover-waits', {
        ...about,
        ...(unfit === null
          ? { seen: `${down}, and ${copyText(project, cluster)}${unconfirmedText(project)}` }
          : explained(`${down}, and its standby ${node} cannot start it`, unfit)),
      }),
    ]
  const seen = `${down}, and no standby with a copy is up`
  const remedy = advice`Bring ${holder} or the standby back. If all copies are lost for good and you have made backups, ${command`projects restore ${addressOf(project)}`} brings back the newest backup. Or put your own copy of the data on another host and run ${command`projects move ${addressOf(project)} OTHER --existing`}.`
  return [findingAbout(project, 'project-takeover-waits', { ...about, seen, remedy })]
}

/** Reports a project whose host lacks writes that another host or a backup has. */
export function findDivergedData({ project, cluster }: ProjectFacts): readonly Finding[] {
  const [holder, divergence] = [dataHolderOf(project), divergenceOf(project, cluster)]
  if (
    divergence === null ||
    project.move !== null ||
    isRemoved(project) ||
    statusOf(cluster, holder) !== 'up'
  )
    return []
  return [
    reportOn(project, 'project-data-diverged', {
      seen: `${newerPlaceText(divergence)} has newer data of ${titleOf(project)} than its holder ${holder}`,
      remedy: `${choicesText(choicesIn(project, divergence))}. Either keeps the other data${divergence.node === undefined ? '' : ' as unsent writes'}.`,
    }),
  ]
}

/** Reports a project that runs without a usable standby, unless another finding names the cause. */
function findMissingProtection(facts: ProjectFacts): readonly Finding[] {
  const { project, cluster } = facts
  const status = standbyStatusOf(project, cluster)
  if (!isPooled(project) || project.move !== null || project.current === null) return []
  if (status?.state !== 'alone' && status?.state !== 'filling') return []
  if (divergenceOf(project, cluster) !== null || innerMountsOf(project, cluster) !== undefined) return []
  const { state, holder, node, text } = status
  const copiedEpoch = poolReportOf(project, node, cluster)?.newestEpoch ?? 0
  const isUp = statusOf(cluster, node ?? '') === 'up'
  const unfit = isUp ? whyUnfitStandby(project, node, cluster) : null
  if (unfit !== null) {
    const what = `${titleOf(project)} would not survive the loss of ${holder}`
    const summary = `${what}, because its standby ${node} cannot start it`
    return [reportOn(project, 'project-standby-unfit', { node, ...explained(what, unfit), summary })]
  }
  const last = project.outcomes.findLast(({ kind }) => kind !== undefined)
  const isTakenOver =
    last?.kind === 'takeover' && last.result === 'done' && cluster.nowMs - last.atMs < TAKEOVER_TOLD_MS
  // A recent takeover is reported in place of the standby's state. The exception is a new standby that got the data and then went away.
  if (isTakenOver && (isUp || copiedEpoch < epochOf(project))) {
    const seen = `${titleOf(project)} was taken over by its standby ${holder}`
    // The text stored with the takeover's outcome says which writes were lost because the standby had not received them.
    const told = explained(seen, last.text)
    return [reportOn(project, 'project-taken-over', { ...told, ...(node && !isUp && { absentHost: node }) })]
  }
  if (state === 'filling' || (project.standby.writes && isStandbyReady(project, cluster))) return []
  if (node === null || !isUp) {
    const seen = `${titleOf(project)} would not survive the loss of ${holder}: ${text}`
    const about = node !== null && { node: ifCordoned(cluster, node), absentHost: node }
    const isGone = node !== null && statusOf(cluster, node) === 'gone'
    const remedy = isGone && { remedy: newStandbyRemedy(project) }
    return [reportOn(project, 'project-standby-missing', { ...about, seen, ...remedy })]
  }
  if (isTroubled(facts, node) || poolReportOf(project, holder, cluster)?.problem) return []
  const isCurrent = (poolReportOf(project, node, cluster)?.currentEpoch ?? null) !== null
  const what = `${node} ${isCurrent ? 'is not ready to take over' : 'has no current copy of'} ${titleOf(project)}`
  return [reportOn(project, 'project-standby-lagging', { node, ...explained(what, text) })]
}

/** Returns what to do about a standby that the cluster has forgotten, and that therefore cannot be brought back. */
function newStandbyRemedy(project: Project): Advice {
  const [{ on }, service] = [project.placement, placedService(project)]
  const naming =
    on.kind === 'nodes' && on.nodes.length > 1 ? advice` and add it to ${inCode(setting('on'))}` : ''
  return advice`Add a host with \`sudo constellation invite\`${naming}; it becomes the standby once it runs projects. To do without a standby, deploy with ${inCode(setTo('standby', false, service))}.`
}

/** Reports a standby in the same zone as the primary host while a host of another zone could be the standby, unless a user has chosen it. */
export function findStandbyInSameZone({ project, cluster }: ProjectFacts): readonly Finding[] {
  if (!isPooled(project) || project.move !== null) return []
  const [holder, { node, isChosen }] = [dataHolderOf(project), project.standby]
  const zone = zoneOf(cluster, holder)
  if (node === null || isChosen || zone === '' || zoneOf(cluster, node) !== zone) return []
  const other = standbyCandidates(project, holder, cluster).find(
    (name) => ![zone, ''].includes(zoneOf(cluster, name)),
  )
  if (other === undefined) return []
  return [
    reportOn(project, 'project-standby-same-zone', {
      seen: `${titleOf(project)} would not survive the loss of the zone "${zone}", which has both its host ${holder} and its standby ${node}`,
      remedy: advice`Deploy it again with ${inCode(setTo('standby', other, placedService(project)))}, which copies its data to another zone. To keep the present standby, name that instead.`,
    }),
  ]
}

/** Reports a project's btrfs pools that are full, fail, or keep writes that were never replicated, on the hosts that are up. */
export function findTroubledPools(facts: ProjectFacts): readonly Finding[] {
  const { project, cluster } = facts
  if (!isPooled(project) || isRemoved(project)) return []
  return [...cluster.poolsOf(project.name).values()]
    .filter(({ node, pool }) => pool === project.standby.pool && statusOf(cluster, node) === 'up')
    .flatMap((report) => [...findingsIn(report, project, facts)])
}

function* findingsIn(
  { node, unsent, isTight, problem }: PoolReport,
  project: PooledProject,
  facts: ProjectFacts,
): Iterable<Finding> {
  const isHolder = node === dataHolderOf(project)
  const pool = `the pool of ${titleOf(project)} on ${node}`
  if (isTight) yield reportOn(project, 'project-pool-tight', { node, seen: `${pool} has no room to grow` })
  if (isHolder && problem !== null && !isTroubled(facts, node))
    yield reportOn(project, 'project-pool-failing', { node, ...explained(`${pool} fails`, problem) })
  // If another host wrote unreplicated data during the present primary's term, the data have diverged. `findDivergedData` reports that instead.
  for (const snapshot of unsent.filter((each) => isHolder || !hasKeptCopy([each], epochOf(project)))) {
    const kept = `${titleOf(project)} has writes on ${node} that`
    const takeover = takeoverAfter(project, snapshot)
    const snapshots = command`projects snapshots ${addressOf(project)}`
    yield findingAbout(project, 'project-unsent-writes', {
      node,
      subject: `${project.name}:${snapshot}`,
      ...(takeover
        ? explained(`${kept} were not sent before a takeover`, takeover.text)
        : { seen: `${kept} a restore or a takeover has left out` }),
      remedy: advice`Look on ${node} for files that you miss, in the folder that ${snapshots} shows. Then end this warning with ${command`projects snapshots ${addressOf(project)} --delete ${snapshot}`}.`,
    })
  }
}

/** Returns the outcome of the takeover that followed a snapshot, which says how many writes were lost. Only the latest takeover is known. */
function takeoverAfter(project: PooledProject, snapshot: string): ChangeOutcome | undefined {
  const last = project.outcomes.findLast(({ kind, result }) => kind !== undefined && result === 'done')
  const isTakeover = last?.kind === 'takeover' || last?.kind === 'forced-takeover'
  const [ended, present] = project.standby.epochs.slice(-2)
  const isNext = present && !present.rollback && snapshotsIn([snapshot])[0]?.epoch === ended?.number
  return isTakeover && isNext ? last : undefined
}

/** Tells whether `findTroubledCopies` reports that the host cannot start or prepare the project. */
function isTroubled({ summary }: ProjectFacts, host: string): boolean {
  return summary.copies.some(
    ({ node, state, role }) =>
      node === host && (state === 'failed' || (state === 'no-data' && role === 'copy')),
  )
}

/** Returns the host for a finding's `node` only if it is cordoned: that field mutes notifications about an absent host, yet an outage must notify. */
function ifCordoned(cluster: Cluster, node: string): string | null {
  return nodeOf(cluster, node)?.isCordoned ? node : null
}

/** Reports a project without a usable standby, or whose writes are not confirmed despite `--confirm-writes`. If both hold, one finding says both. */
export function findUnprotectedWrites(facts: ProjectFacts): readonly Finding[] {
  const { project, cluster } = facts
  const found = findMissingProtection(facts)
  if (!isPooled(project) || (project.standby.writes ?? 'confirming') === 'confirming') return found
  if (found.length > 0)
    return found.map((each) => ({
      ...each,
      seen: each.seen + UNCONFIRMED,
      ...(each.summary && { summary: each.summary + UNCONFIRMED }),
    }))
  if (project.move !== null || project.current === null || statusOf(cluster, dataHolderOf(project)) !== 'up')
    return []
  const what = `the writes of ${titleOf(project)} are not confirmed`
  const detail = standbyStatusOf(project, cluster)?.text ?? ''
  const remedy = runsWithoutRoute(project) && {
    remedy: advice`Deploy it with a route, for example with ${inCode(setting('domains'))}, or with ${inCode(setTo('confirmWrites', false))}.`,
  }
  return [reportOn(project, 'project-writes-unconfirmed', { ...explained(what, detail), ...remedy })]
}

/** Reports that this host, the project's primary, blocks writes. Only the primary knows that, since it may lack the quorum to record it. */
export function reportBlockedWrites(project: Project, node: string, { pair }: Cluster): Finding {
  const seen = `the writes of ${titleOf(project)} are blocked while ${node} waits for its standby or for a quorum`
  const remedy = pair && {
    remedy: advice`Bring ${pair.other} back. Or make sure that it is off, and run ${command`projects takeover ${addressOf(project)}`} on ${node}, which then answers writes without a standby.`,
  }
  return reportOn(project, 'project-writes-blocked', { node, seen, ...remedy })
}
