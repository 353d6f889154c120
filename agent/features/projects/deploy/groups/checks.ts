import { dataChanges } from '../../../../../providers/projects/data/changes.ts'
import { modeOf } from '../../../../../providers/projects/mode.ts'
import type { Project } from '../../../../../providers/projects/project.ts'
import { versionOf } from '../../../../../providers/projects/record.ts'
import type { Cluster } from '../../../../../providers/projects/schedule/cluster.ts'
import { previewOf } from '../../../../../providers/projects/schedule/summary.ts'
import { kib } from '../../../../../providers/projects/spec/bounds.ts'
import type { DeployInquiry } from '../inquiry.ts'

/** With the history and the bundle, a transaction then stays below the 1.5 MiB that etcd accepts by default. */
const VERSION_BYTES_MAX = 160 << 10

/** Returns the refusals that the plan of no single group can see. @param records as the deploy would leave them */
export function refusalsAcrossGroups(
  whole: DeployInquiry,
  records: readonly Project[],
  cluster: Cluster,
): readonly string[] {
  return [...lostData(whole, records), ...inTheWayOfPlain(whole, records, cluster), ...tooLarge(records)]
}

/** Data that get another name and another group look unused to the one group, and new to the other. */
function lostData({ analysis }: DeployInquiry, records: readonly Project[]): readonly string[] {
  const shapes = records.flatMap((each) => versionOf(each, each.current)?.shape ?? [])
  const before = {
    services: shapes.flatMap(({ services }) => services),
    data: shapes.flatMap(({ data }) => data),
  }
  const { refusals } = dataChanges(
    before,
    analysis.shape,
    records.flatMap(({ homes }) => homes),
  )
  return refusals.map(({ message, remedy }) => `${message}; ${remedy}`)
}

/** Only the main group stops the containers of plain Compose, and starts them again if the deploy fails. */
function* inTheWayOfPlain(
  { name, survey }: DeployInquiry,
  records: readonly Project[],
  cluster: Cluster,
): Iterable<string> {
  for (const { node, running } of survey?.plain ?? [])
    for (const record of records.filter(({ partOf }) => partOf)) {
      const { isSingle, hasLocalData } = modeOf(record)
      const isOnce = isSingle && !hasLocalData && running > 0
      const isThere = previewOf(record, cluster).hosts.includes(node)
      const service = record.versions
        .at(-1)
        ?.shape.services.find(({ stopsFirst }) => isOnce || (isThere && stopsFirst !== null))
      if (service !== undefined)
        yield `plain Compose has containers of "${name}" on ${node}, and "${service.name}" cannot run twice; deploy once without placing services, which takes those containers over`
    }
}

function* tooLarge(records: readonly Project[]): Iterable<string> {
  const bytes = JSON.stringify(records.map(({ versions }) => versions.at(-1))).length
  if (bytes > VERSION_BYTES_MAX)
    yield `the description of these groups takes ${kib(bytes)}, and at most ${kib(VERSION_BYTES_MAX)} fit; place fewer services`
}
