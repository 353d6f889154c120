import { lasting } from '../../../../runtime/words.ts'
import { divergenceText } from '../../model/divergence.ts'
import { lackText } from '../../model/lack-text.ts'
import { operationOf } from '../../model/operation.ts'
import { lackedOn } from '../../model/pool-contents.ts'
import {
  allowsTakeover,
  dataHolderOf,
  epochOf,
  isPooled,
  type PooledProject,
  runsWithoutRoute,
} from '../../model/pooled.ts'
import type { Project } from '../../model/project.ts'
import { copiesOf } from '../../model/record.ts'
import { advice, setTo, textFor } from '../../spec/remedy.ts'
import { type Cluster, currentReport, nodeOf, sicknessOf, statusOf, troubleOf } from '../cluster.ts'
import { whyDown } from '../eligibility.ts'
import { whyUnfitStandby } from '../fitness.ts'
import { hasCurrentCopy, poolReportOf } from './choosing.ts'
import { divergenceOf } from './newer-data.ts'
import { innerMountsOf, isAutomatic, isStandbyReady, whyQuorumAtRisk } from './takeover.ts'

/** How well a project is protected by its standby, as shown to users. */
export interface StandbyStatus {
  /**
   * `converting`: the data are being copied into or out of the btrfs pool. `filling`: the standby is not ready yet.
   * `armed`: it would take over by itself. `manual`: it would take over on a command. `alone`: it is missing, lagging,
   * or could not start the project. `waiting`: the primary host is away, and no automatic takeover is possible.
   */
  readonly state: 'converting' | 'filling' | 'armed' | 'manual' | 'alone' | 'waiting' | 'taking-over'
  readonly holder: string
  /** The standby's host; null if no host can be the standby. */
  readonly node: string | null
  readonly epoch: number
  /** The standby's state in one line for users. For trouble it says what can be done. */
  readonly text: string
  /** The part of `text` that names no risk, and only suggests an improvement. */
  readonly hint?: string
  /** Why the standby would be unable to start the project; absent if no obstacle is known. */
  readonly obstacle?: string
  /** A host whose copy of the data has writes that the primary host lacks, if there is one. */
  readonly newerOn?: string
}

type StandbyLine = readonly [state: StandbyStatus['state'], text: string, hint?: string]

/** Describes the standby of a project from the Raft state alone, without asking a host; null if the project has no standby. */
export function standbyStatusOf(project: Project, cluster: Cluster): StandbyStatus | null {
  const { standby } = project
  if (standby === undefined) return null
  const holder = dataHolderOf(project)
  const [state, text, hint]: StandbyLine = !isPooled(project)
    ? [
        'converting',
        project.current === null
          ? 'the data are copied into the pool once a version runs'
          : 'the data are being copied into the pool',
      ]
    : statusOf(cluster, holder) === 'up'
      ? withHolder(project, cluster)
      : withoutHolder(project, cluster)
  const obstacle = whyUnfitStandby(project, standby.node, cluster)
  const newerOn = statusOf(cluster, holder) === 'up' ? divergenceOf(project, cluster)?.node : undefined
  return {
    state,
    holder,
    node: standby.node,
    epoch: epochOf(project),
    text,
    ...(hint && { hint, text: `${text}; ${hint}` }),
    ...(obstacle && { obstacle }),
    ...(newerOn && { newerOn }),
  }
}

function withHolder(project: PooledProject, cluster: Cluster): StandbyLine {
  const { name, standby } = project
  const { node } = standby
  if (!standby.isWanted && (project.rollout ?? project.probation)?.dropsStandby)
    return ['converting', 'the data leave the pool once the new version has run for a minute']
  const divergence = divergenceOf(project, cluster)
  if (divergence !== null) return ['alone', divergenceText(project, divergence)]
  if (!standby.isWanted) return ['converting', 'the data are being copied out of the pool']
  if (node === null)
    return ['alone', 'no host can be the standby; add one with `sudo constellation setup --projects`']
  const down = whyDown(cluster, node)
  if (down !== null) return ['alone', `the standby ${down}`]
  const mounts = innerMountsOf(project, cluster)
  if (mounts !== undefined)
    return ['alone', `${node} lacks the files at ${mounts}, where another file system is mounted; unmount it`]
  const report = poolReportOf(project, node, cluster)
  const spare = project.assignments.find((each) => each.node === node)
  if (!isStandbyReady(project, cluster)) {
    if (report?.problem) return ['alone', `${copyText(project, cluster)}: ${report.problem}`]
    const unfit = whyUnfitStandby(project, node, cluster)
    if (unfit !== null) return ['alone', unfit]
    const trouble = spare && troubleOf(project, spare, cluster)
    if (trouble) return ['alone', `${node} cannot run it: ${trouble.text}`]
    if (hasCurrentCopy(project, node, cluster)) return ['filling', `${node} fetches the files and images`]
    return report?.newestEpoch === epochOf(project)
      ? ['alone', `${copyText(project, cluster)}, and lags`]
      : ['filling', `${node} receives a copy`]
  }
  const lacked = lackedOn(project, node)
  const copy = `${node} has a current copy${lacked ? ` without ${lacked}` : ''}`
  if (project.wanted === 'running' && !allowsTakeover(project)) {
    if (runsWithoutRoute(project) && project.rollout === null)
      return [
        'alone',
        textFor(
          project,
          advice`${copy}, but the running version has no route whose writes could be confirmed; deploy one, or deploy with ${setTo('confirmWrites', false)}`,
        ),
      ]
    const isStarting = copiesOf(project).some(
      (each) => (currentReport(project, each, cluster)?.state ?? 'working') === 'working',
    )
    if (isStarting) return ['filling', `${copy}, and confirms writes once the project is healthy`]
    return standby.writes === 'catching-up'
      ? ['filling', `${copy}, and is about to confirm writes`]
      : ['alone', `${copy}, but confirms writes only once it keeps up and the project is healthy`]
  }
  const hasCopy = standby.writes === 'confirming' ? `${copy}, confirms writes` : copy
  const byHand = `${hasCopy}, and takes over on \`sudo constellation projects takeover ${name}\``
  if (project.wanted !== 'running' || standby.takeover === 'manual') return ['manual', byHand]
  if (!isAutomatic(project, cluster))
    return ['manual', byHand, 'a third agent, even without Docker, makes that automatic']
  const risk = whyQuorumAtRisk([dataHolderOf(project)], cluster)
  return isFenced(project)
    ? ['armed', `${hasCopy}, ${risk ? `but cannot take over while ${risk}` : 'and takes over by itself'}`]
    : ['filling', `${hasCopy}; the takeover is armed once the project is healthy under its guard`]
}

function withoutHolder(project: PooledProject, cluster: Cluster): StandbyLine {
  const { name, standby, move, wanted } = project
  const [holder, { node }] = [dataHolderOf(project), standby]
  const down = node === null ? 'has no host' : whyDown(cluster, node)
  if (down !== null) return ['waiting', `the standby ${down}; bring ${holder} back`]
  if (move !== null && operationOf(move) === 'takeover') return ['taking-over', `${node} takes over`]
  const unfit = whyUnfitStandby(project, node, cluster)
  if (unfit !== null && poolReportOf(project, node, cluster)?.newestEpoch)
    return [
      'waiting',
      `${unfit}. Bring ${holder} back, or mend that and run \`sudo constellation projects takeover ${name}\``,
    ]
  const isKept = sicknessOf(project, holder, cluster)?.stage === 'no-successor'
  if (isFenced(project) && !isKept && wanted === 'running' && standby.takeover === 'auto')
    return ['taking-over', `${node} takes over once the lease of ${holder} has ended`]
  if (!poolReportOf(project, node, cluster)?.newestEpoch)
    return ['waiting', `${node} has no copy yet; bring ${holder} back`]
  const first = nodeOf(cluster, holder)?.isAlive
    ? `Check Docker on ${holder} if this lasts, or switch that host off`
    : `Bring ${holder} back, or make sure that it is off`
  const way = `${first} and run \`sudo constellation projects takeover ${name}\``
  return ['waiting', `${copyText(project, cluster)}${unconfirmedText(project)}. ${way}`]
}

function isFenced(project: PooledProject): boolean {
  return (
    project.standby.state === 'armed' &&
    allowsTakeover(project) &&
    copiesOf(project).every((copy) => copy.isGuarded && !copy.mayRunUnguarded)
  )
}

/** Says how old the standby's copy of the data is, or which writes it lacks if the primary host has gone silent since. */
export function copyText(project: PooledProject, cluster: Cluster): string {
  const [{ node }, holder] = [project.standby, dataHolderOf(project)]
  const { copiedAtMs = null, currentEpoch = null } = poolReportOf(project, node, cluster) ?? {}
  // A report cannot be renewed without a quorum, so one that calls the copy current does not prove its age.
  if (copiedAtMs === null)
    return currentEpoch === null
      ? `${node} has no copy`
      : `the copy on ${node} was current at its last report${statusOf(cluster, holder) === 'up' ? '' : ', and may lack later writes'}`
  const ageMs = Math.max(0, cluster.nowMs - copiedAtMs)
  const silentMs = cluster.silentMsOf?.(holder)
  return silentMs === undefined || silentMs > ageMs
    ? `the copy on ${node} is ${lasting(ageMs)} old`
    : `the copy on ${node} ${lackText({ ageMs, lacksMs: ageMs - silentMs }, holder)}`
}

/** Returns a status clause which warns that the standby may lack acknowledged writes despite `--confirm-writes`; "" if it may take over by itself. */
export function unconfirmedText(project: PooledProject): string {
  return allowsTakeover(project) ? '' : '; it may lack answered writes, since they were not being confirmed'
}
