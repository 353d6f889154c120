import { pino } from 'pino'
import { Mover } from '../../../../../providers/projects/data/move/mover.ts'
import { namesToBlock } from '../../../../../providers/projects/data/names/blocking.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { projectOf, shapeOf } from '../records.ts'

const volumes = { lent: { external: true } }
const shape = await shapeOf(
  { app: ['db:/db', 'lent:/l', './data:/a', './data/sub:/b', './conf:/c', '/srv/x:/x'] },
  { volumes },
)
const project = projectOf('shop', shape, {
  current: 1,
  homes: [{ node: 'n2', places: {} }],
  outcomes: [{ of: 'm1', result: 'done' }],
})

t.test('a host that returns looks at its stale data as soon as it has a leader and an engine', async (t) => {
  let [attempts, isSettled] = [0, false]
  const store = {
    projects: { values: new Map([['shop', project]]) },
    onChange: () => () => {},
    refresh: async () => (++attempts <= 4 ? Promise.reject(new Error('no leader')) : undefined),
  }
  const marks = {
    alone: async () => {
      isSettled = true
    },
  }
  const mover = new Mover({ node: 'n1', log: pino({ level: 'silent' }), marks }, { store })
  t.teardown(() => mover.stop())
  await mover.start()
  await t.resolves(until(() => isSettled, { within: 15_000, why: () => `${attempts} attempts` }))
})

t.test('a host without the data blocks the names that plain Compose would create', async (t) => {
  t.strictSame(namesToBlock(project, 'n1'), { 'volume:db': { volume: 'shop_db' } })
  t.strictSame(namesToBlock({ ...project, folders: { n1: '/u/shop' } }, 'n1'), {
    'folder:data': { path: '/u/shop/data' },
    'volume:db': { volume: 'shop_db' },
  })
  t.strictSame(namesToBlock(project, 'n2'), {})
  t.strictSame(namesToBlock({ ...project, formerHomes: [{ node: 'n1', places: {} }] }, 'n1'), {})
  t.strictSame(namesToBlock({ ...project, wanted: 'removed' }, 'n1'), {})
})
