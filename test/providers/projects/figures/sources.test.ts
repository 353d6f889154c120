import t from 'tap'
import { DataSizes, localPlaces } from '../../../../providers/projects/figures/data-sizes.ts'
import { DiskWatch } from '../../../../providers/projects/figures/disks.ts'
import { FigureHistory } from '../../../../providers/projects/figures/history.ts'
import { Incidents } from '../../../../providers/projects/figures/incidents.ts'
import { RequestMeter } from '../../../../providers/projects/figures/requests.ts'
import { STEP_MS } from '../../../../providers/projects/figures/series.ts'
import type { SampledContainer } from '../../../../providers/projects/figures/usage.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { inTurns } from '../../../../runtime/steps.ts'

const NOW_MS = 1000 * STEP_MS
const valuesOf = async (history: FigureHistory) =>
  Object.fromEntries(
    (await inTurns(history.rows({ project: null, lastStep: 1010, count: 24 }, NOW_MS))).map(
      ({ name, values }) => [name, values],
    ),
  )

t.test('which events are restarts, crashes and kills for memory', async (t) => {
  const container = {
    id: 'a',
    subject: { project: 'shop', kind: 'service', name: 'web' },
  } as SampledContainer
  for (const [actions, isUnhealthy, expected] of [
    ['start die', false, [0, 0, 0]],
    ['start die start die start', false, [2, 2, 0]],
    ['kill die stop start kill stop die start', false, [0, 0, 0]],
    ['kill die start', false, [1, 0, 0]],
    ['kill die stop start', true, [1, 1, 0]],
    ['oom oom die start', false, [1, 1, 1]],
    ['oom', false, [0, 0, 1]],
  ] as const) {
    const [incidents, history] = [new Incidents(), new FigureHistory()]
    for (const action of actions.split(' '))
      incidents.hear({ container: 'a', action, signal: '' }, isUnhealthy, NOW_MS)
    for (const inspected of [[], [container], [container]]) incidents.count(inspected, history, NOW_MS)
    const { restarts = 0, memoryKills = 0 } = (await valuesOf(history)).web ?? {}
    t.strictSame([restarts, incidents.of('a')?.crashesMs.length, memoryKills], expected, actions)
    incidents.count([], history, NOW_MS + STEP_MS)
    t.strictSame(incidents.saved(), [])
  }
})

t.test('requests reach their router through entry points, node routes and resets', async (t) => {
  const known = new Map(
    ['shop', 'web-shop'].map((name) => [
      name,
      { name, project: 'shop', target: name, service: name, urls: [] },
    ]),
  )
  const [meter, history] = [new RequestMeter(), new FigureHistory()]
  const names = [
    ['web-shop@http', 'shop@http'],
    ['websecure-shop.on.n-1@http', 'shop.on.n-1@http'],
    ['shop@file', 'shop@file'],
  ] as const
  const read = async (seconds: number, startedMs: number, requests: number) => {
    const routers = names.map(([router, service]) => ({ router, service, requests, errors: 1 }))
    meter.take({ startedMs, routers, services: new Map() }, known, history, NOW_MS + 1000 * seconds)
    return valuesOf(history)
  }
  t.strictSame(await read(0, 1, 100), {}, 'the first reading is of unknown age')
  t.strictSame(await read(15, 2000, 110), { shop: { requests: 20, errors: 0 } }, 'the clock was set')
  t.strictSame(await read(30, 2000, 5), { shop: { requests: 30, errors: 2 } }, 'the router is new')
  t.strictSame(await read(45, NOW_MS + 40_000, 10), { shop: { requests: 50, errors: 4 } }, 'Traefik is new')
  t.strictSame(await read(3600, NOW_MS + 40_000, 999), { shop: { requests: 50, errors: 4 } }, 'a long gap')
})

t.test('data are measured hourly, sooner when a disk changes, and less often if that is slow', async (t) => {
  const minutesOf = async (tookMs: number, changedAt: number): Promise<number[]> => {
    let nowMs = 0
    const minutes: number[] = []
    const measure = async () => {
      minutes.push(nowMs / 60_000)
      nowMs += tookMs
      return { path: '/a', bytes: 1 }
    }
    const sizes = new DataSizes(measure, () => nowMs)
    for (let minute = 0; minute <= 100; minute += 5) {
      nowMs = minute * 60_000
      await sizes.update(
        [{ path: '/a' }],
        minute < changedAt ? 0 : changedAt * 60_000,
        new AbortController().signal,
      )
    }
    return minutes
  }
  t.strictSame(await minutesOf(1, 0), [0, 60])
  t.strictSame(await minutesOf(1, 10), [0, 10, 70])
  t.strictSame(await minutesOf(120_000, 10), [0, 100])
})

t.test('a folder within another is not measured twice', async (t) => {
  const places = { inner: { path: '/a/b' }, outer: { path: '/a' }, same: { path: '/a' }, db: { volume: 'a' } }
  const record = { name: 'shop', wanted: 'running', homes: [{ node: 'n1', places }] } as unknown as Project
  t.strictSame(
    localPlaces([record], 'n1').map(({ subject }) => subject.name),
    ['outer', 'db'],
  )
  t.strictSame(localPlaces([record], 'n2'), [])
})

t.test('only a steady loss of space is a trend', async (t) => {
  const after = async (...free: number[]) => {
    let step = 0
    const watch = new DiskWatch(async () => ({ device: 1, bytes: free[step] ?? 0, sizeBytes: 100 }))
    for (; step < free.length; step++) await watch.look(['/a', '/b'], NOW_MS + step * STEP_MS)
    return watch.disks.map(({ fullInMs }) => fullInMs)
  }
  t.strictSame(await after(90, 80, 70, 60, 50, 40, 30), [3 * STEP_MS])
  t.strictSame(await after(90, 90, 90, 90, 50, 40, 30), [null])
  t.strictSame(await after(50, 40, 30), [null])
})
