import type { Test } from 'tap'
import { emptyShapeOf, shapeOfGroup, splitShapeOf } from '../../../providers/projects/groups/shapes.ts'
import type { Rollout } from '../../../providers/projects/model/project.ts'
import { analyse } from '../../../providers/projects/spec/analyse.ts'
import type { RealEngine } from '../docker/engine.ts'
import type { Bench } from './bench.ts'
import { file, script, server } from './files.ts'

const COMPOSE = file(
  {
    db: server(1),
    migrate: { ...script('exit 0'), depends_on: { db: { condition: 'service_healthy' } } },
    web: server(1, {
      volumes: ['cache:/cache'],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    }),
  },
  {
    networks: { default: { name: 'of-group', external: true } },
    volumes: { cache: {} },
    'x-constellation': { disposable: ['cache'] },
  },
)
const GROUPS = [
  { name: 'whole', services: ['db'], placed: ['db'] },
  { name: 'group', services: ['migrate', 'web'], placed: [] },
]

/** One group of a split project. The test plays the group of the database on another host. */
export async function group(t: Test, bench: Bench, engine: RealEngine): Promise<void> {
  // The bench has no networks that span hosts.
  await engine.ask('POST /networks/create', { Name: 'of-group' })
  for (let count = 0; count < 3; count++) await bench.add(COMPOSE)
  const { shape, relations } = await analyse(bench.bundles.get('b1'), 'whole')
  const split = splitShapeOf('whole', GROUPS, relations, {})
  const versionsOf = (name: string) =>
    bench.project.versions.map((each) => ({
      ...each,
      shape:
        each.number < 3
          ? shapeOfGroup({ ...shape, networks: [] }, split, name)
          : emptyShapeOf('whole', shape),
    }))
  const assignments = [{ node: 'n2', version: 1, generation: 1 }]
  const report = { generation: 1, state: 'working', progress: { db: 'started' } }
  bench.dependencyFacts = {
    projects: [{ ...bench.project, name: 'whole', versions: versionsOf('whole'), current: 1, assignments }],
    reportsOf: () => new Map([['n2', report]]),
    nodes: [{ name: 'n2', isAlive: true }],
  }
  const rollOut = (to: number, node: string, completed: string[] = []) =>
    bench.change({
      rollout: { to, strategy: { kind: 'rolling' }, step: 'updating', jobs: { node, completed } } as Rollout,
    })
  const starts = () => bench.steps.filter((step) => step.startsWith('start'))
  await bench.change({ versions: versionsOf('group'), partOf: 'whole', copyNumbers: { n1: 2 } })

  await rollOut(1, 'n1')
  await bench.assign(1)
  await bench.reported(({ text }) => text === '"migrate" waits for "db" to be healthy')
  t.same(await bench.containers(), [])
  report.progress.db = 'ready'
  await bench.reported(({ progress }) => progress?.migrate === 'ready')
  t.has(await bench.reported(({ state }) => state !== 'working'), { state: 'ready', text: '' })
  t.same(starts(), ['start migrate 1', 'start web 1'], 'it runs only its own services')
  t.equal(await bench.shell('web', 'busybox hostname; busybox wget -qO- web-2:8000'), 'web-2\nok')

  await rollOut(2, 'n3')
  await bench.assign(2)
  await bench.reported(({ text }) => text === 'waiting for the job "migrate" on n3')
  await rollOut(2, 'n3', ['migrate'])
  await bench.reported(({ state }) => state === 'ready')
  t.same([starts(), await bench.running()], [[], ['web 1']], 'a job runs on one host')

  await bench.change({ rollout: null })
  t.has(await bench.run(3), { state: 'ready', running: 3 })
  t.same(await bench.containers(), [], 'a version without services runs nothing')
  await bench.change({ wanted: 'removed-with-data' })
  await bench.run(null)
  t.notMatch(
    JSON.stringify(await engine.ask('GET /volumes')),
    /(whole|group)_cache/,
    'its volumes are deleted',
  )
}
