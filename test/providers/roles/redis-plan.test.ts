import t from 'tap'
import { planRedis, type RedisState } from '../../../providers/roles/redis/plan.ts'
import { AWAY, at, copy, due, input, record } from './fixtures.ts'

const NEW: RedisState = {
  ...{ follows: '', used: '', announces: '', sentinelAnnounces: '', master: '', replicas: [] },
  ...{ isLinked: false, lacksMasterLogin: false, isUnsettled: false, isWatchedByOthers: false },
}
const fresh = (n: number, more: Partial<RedisState> = {}) => copy(n, { ...NEW, ...more })
const member = (n: number, more: Partial<RedisState> = {}) =>
  fresh(n, {
    ...{
      announces: at(n),
      sentinelAnnounces: 'x:2',
      master: at(1),
      replicas: [at(2), at(3)],
      used: 'it has data',
    },
    ...(n > 1 && { follows: at(1), isLinked: true }),
    ...more,
  })
const set = (more: Partial<RedisState> = {}) => [1, 2, 3].map((n) => member(n, more))
const FORMED = { record: record('formed') }
const each = (action: string, ...ns: number[]) => ns.map((n) => `${action} n${n}/db`)

t.test('fresh copies announce, follow the one with data, and are then watched', async (t) => {
  const plan = planRedis(input([fresh(1), fresh(2, { used: 'it has data' }), fresh(3)]))
  t.same(due(plan), [
    'record forming',
    ...each('announce', 2, 1, 3),
    ...each('follow', 1, 3),
    ...each('monitor', 2, 1, 3),
  ])
  t.match(plan.steps.at(-1), { order: { master: at(2), quorum: 2 } })
  const forming = { record: record('forming') }
  t.match(planRedis(input(set({ master: '', isLinked: false }), forming)), {
    waiting: 'n2/db, n3/db to copy the data',
  })
  t.same(due(planRedis(input(set({ master: '' }), forming))), each('monitor', 1, 2, 3))
  t.same(due(planRedis(input(set(), forming))), ['record formed'])
  t.same(planRedis(input(set(), FORMED)), { steps: [], waiting: null, problems: [] })
})

t.test('no second set is formed, and no second group of Sentinels', async (t) => {
  const copies = [fresh(4), fresh(5), fresh(6)]
  t.same(due(planRedis(input(copies, FORMED))), [])
  t.same(due(planRedis(input(copies, { unseen: AWAY }))), [])
  t.same(due(planRedis(input(set({ master: '' }), { ...FORMED, unseen: AWAY }))), [])
  t.match(planRedis(input(set({ master: '', isWatchedByOthers: true }))), {
    steps: [],
    problems: [{ text: /other Sentinels/ }],
  })
  t.match(planRedis(input([...copies, member(2, { master: '' })])), {
    steps: [],
    problems: [{ text: /copies follow 10.0.0.1:1/ }],
  })
  t.same(
    due(planRedis(input(set({ master: '' })))),
    ['record formed', ...each('monitor', 1, 2, 3)],
    'replication by hand is taken over',
  )
})

t.test('a later copy follows the master of the Sentinels, but not while they are at work', async (t) => {
  t.same(due(planRedis(input([...set(), fresh(4)], FORMED))), [
    'announce n4/db',
    'follow n4/db',
    'monitor n4/db',
  ])
  for (const odd of [{ isUnsettled: true }, { master: at(2) }])
    t.same(planRedis(input([member(1), member(2, odd), member(3), fresh(4)], FORMED)).steps, [])
  t.same(planRedis(input([member(2), member(3), fresh(4)], FORMED)).steps, [])
})

t.test('a copy with data never follows, and a former master is left to the Sentinels', async (t) => {
  t.same(planRedis(input([...set(), fresh(4, { isWatchedByOthers: true })], FORMED)).steps, [])
  t.match(planRedis(input([...set(), fresh(4, { used: 'it has data' })], FORMED)), {
    steps: [],
    problems: [{ copy: 'n4/db' }],
  })
  t.match(planRedis(input([member(1), member(2, { follows: '' }), member(3)], FORMED)), {
    steps: [],
    problems: [],
  })
})

t.test('copies with the password never follow a server without it', async (t) => {
  const own = [1, 2].map((n) => copy(n, NEW, { hasLogin: true }))
  t.match(planRedis(input([...own, fresh(3, { used: 'it has data' })])), {
    steps: [],
    problems: [{ text: /has the password/ }],
  })
  const posing = planRedis(input([...own, member(3, { master: at(3), follows: '' })], FORMED))
  t.same(posing.steps, [], 'nor one whose Sentinel calls it the master')
})

t.test('a tunnel on loopback serves copies on the host, and none in a bridge network', async (t) => {
  const tunnelled = copy(3, NEW, { address: '127.70.0.1:8513', isOnEveryHost: true })
  t.not(due(planRedis(input([fresh(1), fresh(2), tunnelled]))).length, 0)
  t.match(planRedis(input([copy(1, NEW, { isBridged: true }), fresh(2), tunnelled])), {
    steps: [],
    problems: [
      { text: /^n1\/db cannot reach it at .* from its container; .*sudo constellation setup --bridge/ },
    ],
  })
  t.match(planRedis(input([fresh(1), fresh(2), { ...tunnelled, isOnEveryHost: false }])), {
    steps: [],
    problems: [{ text: /from another host/ }],
  })
})
