import t from 'tap'
import { Forecaster } from '../../../../providers/projects/forecast/forecast.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { atOnce } from '../../../../runtime/steps.ts'
import { content, Model } from '../schedule/model.ts'
import { NO_FACTS } from './asking.ts'

/** Returns 300 hosts with 256 projects at rest, each with two copies, two spares, a port and a reservation. */
function largeCluster(): Cluster {
  const model = new Model(4).deploy(content('a'), { placement: { copies: { min: 2, max: 2 } } }).pass(30)
  const { cluster, record, reports } = model
  const nodes = Array.from({ length: 300 }, (_, at) => ({
    ...cluster.nodes[0],
    name: `h${at}`,
    memoryBytes: 2 ** 33,
  }))
  const projects = Array.from({ length: 256 }, (_, at) => ({
    ...record,
    name: `p${at}`,
    versions: [
      { ...record.versions[0], ...content('a', { ports: [`${8000 + at}/tcp`], memoryBytes: 2 ** 28 }) },
    ],
    assignments: record.assignments.map((each, index) => ({ ...each, node: `h${(at + 75 * index) % 300}` })),
  }))
  const reportsOf = (name: string) =>
    new Map(
      projects[Number(name.slice(1))].assignments.map(({ node }, index) => [
        node,
        { ...reports.get(record.assignments[index].node), node, project: name },
      ]),
    )
  return { ...cluster, nodes, projects, reportsOf }
}

t.test(
  'with 300 hosts and 256 projects, a step schedules one project, and an outage only those that it concerns',
  async (t) => {
    const cluster = largeCluster()
    const projects = cluster.projects.map((each) => ({
      ...each,
      versions: [{ ...each.versions[0], bundle: each.name }],
    }))
    // The scheduler asks for the bundle of each project that it looks at.
    const asked = new Set<string>()
    const forecaster = new Forecaster(
      { ...cluster, projects, canRead: (name) => Boolean(asked.add(name)) },
      NO_FACTS,
    )
    let most = 0
    for (const _ of forecaster.of({ lost: new Set(['h0']), hasQuorum: true })) {
      most = Math.max(most, asked.size)
      asked.clear()
    }
    t.equal(most, 1)
    const forecasts = atOnce(forecaster.of({ lost: new Set(['h100']), hasQuorum: true }))
    t.equal(asked.size, 4, 'two with a copy there, and two with a spare')
    t.same(
      forecasts.flatMap(({ project, outcome }) => (outcome === 'unaffected' ? [] : `${project} ${outcome}`)),
      ['p100 moves', 'p25 moves'],
    )
  },
)
