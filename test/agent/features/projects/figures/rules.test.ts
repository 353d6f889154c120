import t from 'tap'
import {
  containerFindings,
  failingRoute,
  fillingDisk,
} from '../../../../../agent/features/projects/figures/rules.ts'

const [NOW_MS, GIB] = [1e12, 2 ** 30]
const ago = (minutes: number): number => NOW_MS - minutes * 60_000

t.test('a container has at most one finding, which ends by itself', async (t) => {
  const container = {
    name: 'shop-web-1',
    subject: { project: 'shop', kind: 'service', name: 'web' },
  } as const
  const find = (crashes: number[], kill: number) =>
    containerFindings(
      'n1',
      container,
      { id: '', crashesMs: crashes.map(ago), memoryKillMs: ago(kill) },
      NOW_MS,
    )
  t.strictSame(find([11, 2, 1], 61), [])
  t.match(find([9, 2, 1], 61), [{ code: 'project-restart-loop', remedy: /logs shop/ }])
  t.match(find([9, 2, 1], 59), [
    { code: 'project-out-of-memory', seen: /"shop-web-1", which has restarted 3 times/ },
  ])
})

t.test('a route fails if its errors are many, last, and go on', async (t) => {
  const router = { name: 'web', project: 'shop', service: 'web-shop', target: 'web', urls: [] }
  const find = (minutes: number[], requests: number, errors: number) =>
    failingRoute(
      'n1',
      router,
      minutes.map((each) => ({ atMs: ago(each), requests, errors })),
      NOW_MS,
    )
  t.match(find([4, 3, 2, 1, 0], 40, 4), [{ id: 'project-route-failing::shop:web', seen: /20 of 200/ }])
  t.strictSame(find([4, 3, 2, 1, 0], 41, 4), [], 'a small share')
  t.strictSame(find([4, 3, 2, 1, 0], 3, 3), [], 'few')
  t.strictSame(find([0.25, 0], 900, 900), [], 'a failover')
  t.strictSame(find([4, 3, 2, 1.5, 1], 40, 40), [], 'over')
})

t.test('a filling disk is reported once, with the largest project', async (t) => {
  const largest = 'the largest is "shop"'
  const find = (free: number, size: number, fullInMs: number | null = null, more = {}) =>
    fillingDisk(
      'n1',
      { device: 1, paths: ['/data'], freeBytes: free * GIB, sizeBytes: size * GIB, fullInMs },
      { largest, hasAgent: false, hasTightPool: false, ...more },
    )
  t.strictSame([find(50, 1000), find(2, 10), find(50, 100, 86_400_000)].flat(), [])
  t.match(find(4, 100, null, { hasAgent: true }), [{ severity: 'warn', detail: largest }])
  t.match(find(50, 100, 10_800_000), [{ seen: /full in about 3 h/ }])
  t.match(find(0.1, 100), [{ severity: 'fail' }])
  t.strictSame(find(4, 100, null, { hasTightPool: true }), [])
  t.strictSame(find(0.9, 100, null, { hasAgent: true, largest: null }), [])
  t.match(find(0.9, 100, null, { hasAgent: true }), [{ detail: largest }])
})
