import type { Steps } from '../../../runtime/steps.ts'
import { projectOf } from '../model/groups.ts'
import { modeOf } from '../model/mode.ts'
import type { Project } from '../model/project.ts'
import { copiesOf, liveVersions } from '../model/record.ts'
import { candidates } from '../schedule/eligibility.ts'
import type { DryRun } from './dry-run.ts'
import type { Present } from './present.ts'

const CHANGING = 'it is changing right now, so the result depends on the moment of the outage'
const COMPETING = 'other copies move at about the same time, and their order decides which host each gets'

/**
 * Says, by the name of the record, where timing may lead to another result than that of a dry run.
 * @param changing the projects that change even without an outage
 */
export function* doubtsAbout(
  run: DryRun,
  changing: ReadonlySet<string>,
  { cluster }: Present,
): Steps<ReadonlyMap<string, string>> {
  const doubts = new Map<string, string>()
  const occasions = new Set<string>()
  for (const record of cluster.projects.filter((each) => occasionsOf(each, run).length > 0)) {
    const choices = candidates(record, { ...cluster, nodes: run.cluster.nodes }).length
    if (choices > 0) for (const each of occasionsOf(record, run)) occasions.add(each)
    if (choices > (needsRoom(record) ? 0 : 1)) doubts.set(record.name, COMPETING)
    yield
  }
  // Copies that move on the same occasion are placed in one round, in the order of their names.
  if (occasions.size <= 1) doubts.clear()
  for (const record of cluster.projects)
    if (changing.has(projectOf(record))) doubts.set(record.name, CHANGING)
  return doubts
}

/** Names the events on which the scheduler looks for other hosts for a record. Each host is given up, and each lease ends, at its own time. */
function occasionsOf(record: Project, run: DryRun): readonly string[] {
  const { lost, hasQuorum } = run.outage
  if (!hasQuorum || record.wanted !== 'running') return []
  const hosts = copiesOf(record).map(({ node }) => node)
  const losses = hosts.filter((node) => lost.has(node) && modeOf(record).isRelocatable)
  if (losses.length === 0)
    return record.standby === undefined &&
      copiesOf(run.latest(record)).some(({ node }) => !hosts.includes(node))
      ? [`change ${record.name}`]
      : []
  return [
    ...losses.map((node) => (modeOf(record).isGuarded ? `lease ${record.name}` : `host ${node}`)),
    ...(record.placement.failsBack ? [`failback ${record.name}`] : []),
  ]
}

function needsRoom(record: Project): boolean {
  return liveVersions(record).some(({ shape }) =>
    shape.services.some(({ ports, memoryBytes }) => ports.length > 0 || memoryBytes !== undefined),
  )
}
