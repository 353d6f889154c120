import t from 'tap'
import { modeOf } from '../../../../providers/projects/model/mode.ts'
import { type PooledProject, withStandby } from '../../../../providers/projects/model/pooled.ts'
import type { HostSelector, Placement, Project } from '../../../../providers/projects/model/project.ts'
import type { Standby } from '../../../../providers/projects/model/standby.ts'
import type { DataItem, ProjectShape } from '../../../../providers/projects/model/version.ts'
import { DEFAULT_PLACEMENT } from '../../../../providers/projects/schedule/placement-change.ts'
import { projectOf, versionOf } from '../data/records.ts'
import { StandbyModel } from '../schedule/standby/model.ts'

const NODE_LISTS = [[], ['n1'], ['n2', 'n1']]
const HOSTS: readonly HostSelector[] = [
  { kind: 'any' },
  { kind: 'meta', meta: { zone: 'a' } },
  ...NODE_LISTS.map((nodes): HostSelector => ({ kind: 'nodes', nodes })),
]
const COPIES = [0, 1, 2].flatMap((min) => [1, 2, 3].map((max) => ({ min, max })))
const PLACEMENTS = HOSTS.flatMap((on) =>
  COPIES.flatMap((copies) => [false, true].map((isOnce) => ({ on, copies, isOnce }))),
)

function shapeWith(scope: DataItem['scope']): ProjectShape {
  return { services: [], secrets: [], data: [{ key: 'volume:db', scope, services: [] }] }
}

function record(
  placement: Partial<Placement>,
  scope: DataItem['scope'],
  homes: readonly string[] = [],
): Project {
  return projectOf('shop', shapeWith(scope), {
    placement: { ...DEFAULT_PLACEMENT, ...placement },
    homes: homes.map((node) => ({ node, places: {} })),
  })
}

t.test('homes take precedence over named hosts, and named hosts over the guard', async (t) => {
  const on = { kind: 'nodes', nodes: ['n1'] } as const
  t.equal(modeOf(record({}, 'disposable')).kind, 'floating')
  t.equal(modeOf(record({ isOnce: true }, 'disposable')).kind, 'guarded')
  t.equal(modeOf(record({ isOnce: true, on }, 'disposable')).kind, 'pinned')
  t.equal(modeOf(record({ isOnce: true, on }, 'local', ['n1'])).kind, 'local-data')
})

t.test(
  'a standby counts once the data are in its pool, and needs the guard unless it is unarmed',
  async (t) => {
    const { record } = new StandbyModel().deploy('good', { isWanted: true })
    const modeWith = (fields: Partial<Standby>) => modeOf(withStandby(record as PooledProject, fields))
    const pinned = { pinnedHosts: ['n1'], isSingle: true, isRelocatable: false, hasLocalData: true }
    t.has(modeWith({ epochs: [] }), { ...pinned, kind: 'local-data', isGuarded: false })
    t.has(modeWith({ state: 'unarmed' }), { ...pinned, kind: 'standby', isGuarded: false })
    for (const state of ['armed', 'declined'] as const)
      t.has(modeWith({ state }), { ...pinned, kind: 'armed-standby', isGuarded: true })
  },
)

t.test('shared data count only in the current version and in the one that rolls out', async (t) => {
  const versions = [versionOf(shapeWith('disposable'), 1), versionOf(shapeWith('shared'), 2)]
  const kindWith = (fields: Partial<Project>) => modeOf({ ...record({}, 'shared'), versions, ...fields }).kind
  const rollout = {
    from: 1,
    to: 2,
    strategy: { kind: 'rolling' },
    step: 'preparing',
    sinceMs: 0,
    reason: null,
  } as const
  t.equal(kindWith({ current: 1 }), 'floating')
  t.equal(kindWith({ current: 1, rollout }), 'guarded')
  t.equal(kindWith({ current: 2 }), 'guarded')
  t.equal(kindWith({ versions: [] }), 'floating')
})

// Agents of different releases schedule the same records, so these rules must hold even for combinations that no command creates.
t.test('every combination of placement, data and homes keeps its meaning', async (t) => {
  for (const homes of NODE_LISTS) {
    for (const scope of ['local', 'shared', 'disposable'] as const) {
      const expected = PLACEMENTS.map(({ on, copies, isOnce }) => {
        const hasLocalData = homes.length > 0
        const named = on.kind === 'nodes' && copies.min === on.nodes.length ? on.nodes : null
        const pinnedHosts = hasLocalData ? homes : named
        const isSingle = copies.max === 1 && (isOnce || scope === 'shared' || hasLocalData)
        const isRelocatable = pinnedHosts === null
        const isGuarded = isSingle && isRelocatable
        return {
          pinnedHosts,
          isSingle,
          isGuarded,
          isRelocatable,
          hasLocalData,
          hasDataPerCopy: homes.length > 1,
        }
      })
      const modes = PLACEMENTS.map((placement) => modeOf(record(placement, scope, homes)))
      t.strictSame(
        modes.map(({ kind: _, ...properties }) => properties),
        expected,
        `${scope} data, ${homes.length} homes`,
      )
    }
  }
})
