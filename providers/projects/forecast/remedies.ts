import { adviseOnTargets } from '../backups/advice.ts'
import { selectorOf } from '../model/data-keys.ts'
import { type Advice, ProjectError } from '../model/errors.ts'
import { groupsOf, projectOf, splitOf } from '../model/groups.ts'
import { modeOf } from '../model/mode.ts'
import { needsInclude } from '../model/pool-contents.ts'
import { dataHolderOf } from '../model/pooled.ts'
import type { Project } from '../model/project.ts'
import { isOnAll, newestShapeOf } from '../model/record.ts'
import type { Cluster } from '../schedule/cluster.ts'
import { candidates } from '../schedule/eligibility.ts'
import { deployCommandOf } from '../schedule/following.ts'
import { standbyCandidates } from '../schedule/standby/choosing.ts'
import { reasonsToExclude } from '../schedule/standby/poolable.ts'
import { applyStandbySpec } from '../schedule/standby/spec.ts'
import {
  advice,
  fixesOf,
  flagWords,
  joinAdvice,
  sentenceOf,
  setTo,
  setting,
  textFor,
} from '../spec/remedy.ts'
import type { Cause, Remedy } from './answers.ts'
import type { DryRun } from './dry-run.ts'

const ADD_HOST: Remedy = {
  text: 'add a host that can run it, and run `sudo constellation setup --projects` there',
  command: 'sudo constellation invite',
}
export const ADD_VOTER: Remedy = {
  text: 'add agents, even without Docker, until a majority of at least three voters remains',
  command: 'sudo constellation invite',
}

/** Returns what the user can do now so that a project would not stay down after an outage. All of the returned remedies are needed. */
export function remediesFor(record: Project, cause: Cause, run: DryRun): readonly Remedy[] {
  if (cause === 'dependency') return []
  const needsVoter = !run.outage.hasQuorum || (modeOf(record).hasLocalData && !run.cluster.survivesVoterLoss)
  return [remedyFor(record, cause, run) ?? [], needsVoter ? ADD_VOTER : []].flat()
}

/** Returns the advice to set up a backup, for a project of whose data no copy would survive the outage. */
export function backupRemedy(record: Project, { cluster, outage }: DryRun): Remedy {
  const { text, command } = adviseOnTargets(projectOf(record), { avoid: outage.lost }, cluster)
  return { text, command }
}

function remedyFor(record: Project, cause: Exclude<Cause, 'dependency'>, run: DryRun): Remedy | null {
  switch (cause) {
    case 'pinned':
    case 'no-host':
      return hostRemedy(record, run.cluster)
    case 'local-data':
    case 'standby-lost':
      return standbyRemedy(record, run)
    case 'standby-manual':
      return record.standby?.takeover === 'manual'
        ? byDeploy('let the standby take over by itself', record, [setTo('takeover', 'auto')], run.cluster)
        : null
    case 'image':
      return { text: 'push the image to a registry, and deploy it from there', command: null }
    case 'source':
      return { text: 'see why the other hosts lack the files', command: 'constellation files' }
    case 'standby-not-ready':
    case 'other':
      return { text: 'see what it is waiting for', command: `constellation projects ${projectOf(record)}` }
    case 'no-quorum':
      return null
  }
}

/** Returns the advice that would let the scheduler find a host for a project: lift a cordon, allow any host, or add a host. */
function hostRemedy(record: Project, cluster: Cluster): Remedy {
  const nodes = cluster.nodes.map((node) => ({ ...node, isCordoned: false }))
  const [cordoned] = candidates(record, { ...cluster, nodes })
  if (cordoned !== undefined)
    return { text: `let ${cordoned} take copies again`, command: `sudo constellation uncordon ${cordoned}` }
  if (candidates(onAnyHost(record), cluster).length === 0) return ADD_HOST
  return byDeploy(
    'let it run on any host',
    record,
    [setTo('on', { kind: 'any' }, placedService(record))],
    cluster,
  )
}

function onAnyHost(record: Project): Project {
  return { ...record, placement: { ...record.placement, on: { kind: 'any' } } }
}

function standbyRemedy(record: Project, { cluster, outage }: DryRun): Remedy {
  if (isOnAll(record.placement)) return ADD_HOST
  if (modeOf(record).hasDataPerCopy)
    return {
      text: textFor(record, advice`add a host to ${setting('on')} that does not fail together with these`),
      command: null,
    }
  const anywhere = onAnyHost(record)
  const [allowed] = standbyCandidates(record, dataHolderOf(record), cluster)
  const host = allowed ?? standbyCandidates(anywhere, dataHolderOf(record), cluster)[0]
  if (host === undefined) return ADD_HOST
  const shape = newestShapeOf(record)
  const outside = shape?.data.filter(needsInclude) ?? []
  const includes = outside.map(({ key }) => selectorOf(key))
  const ofHost = shape && record.standby === undefined ? reasonsToExclude(outside, shape) : new Map()
  try {
    applyStandbySpec(anywhere, { id: 'forecast', on: host, includes }, cluster)
  } catch (error) {
    if (error instanceof ProjectError) return { text: textFor(record, sentenceOf(error)), command: null }
    throw error
  }
  // The advice names a standby host only if it must: a standby that the cluster chooses is better, because it is replaced when it fails.
  const service = placedService(record)
  const pathsOf = (isOfHost: boolean) =>
    outside.filter(({ key }) => ofHost.has(key) === isOfHost).map(({ key }) => selectorOf(key))
  const settings = [
    allowed === undefined && setTo('on', { kind: 'any' }, service),
    setTo('standby', (outage.lost.size === 1 && record.standby === undefined) || host, service),
    record.standby?.takeover === 'manual' && setTo('takeover', 'auto'),
    pathsOf(false).length > 0 && setTo('standbyInclude', pathsOf(false)),
    pathsOf(true).length > 0 && setTo('standbyExclude', pathsOf(true)),
  ].filter((each) => each !== false)
  return byDeploy('keep a copy of its data on a host that takes over', record, settings, cluster)
}

/** Returns the service that a group's placement settings name; undefined for the group of the services without a placement of their own. */
export function placedService(record: Project): string | undefined {
  return splitOf(record)?.groups.find(({ name }) => name === record.name)?.placed[0]
}

/** Returns the advice to deploy a project again with `settings`, given as flags or written into its Compose file. */
function byDeploy(text: string, record: Project, settings: readonly Advice[], cluster: Cluster): Remedy {
  const [main = record] = groupsOf(projectOf(record), cluster.projects)
  if (main.declared === undefined)
    return { text, command: deployCommandOf(main, flagWords(fixesOf(...settings))) }
  return {
    text: `${text}: write ${textFor(main, joinAdvice(settings, ' and '))} in the file (${main.declared.where})`,
    command: deployCommandOf(main, []),
  }
}
