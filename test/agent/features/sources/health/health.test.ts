import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import type { Host } from '../../../../../agent/contract/host.ts'
import { setUpFindings } from '../../../../../agent/features/sources/health/findings.ts'
import { announceRevisions, setUpMetrics } from '../../../../../agent/features/sources/health/telemetry.ts'
import { shownTo } from '../../../../../agent/findings/readers.ts'
import type { FindingSource } from '../../../../../agent/findings/source.ts'
import type { Part } from '../../../../../agent/process/parts.ts'
import type { HostReport } from '../../../../../providers/sources/source.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { Listeners } from '../../../../../runtime/listeners.ts'
import { silent } from '../../../../consensus/cluster.ts'
import { until } from '../../../../until.ts'
import { SITE, sourceServer } from '../api/server.ts'

const MINUTE_MS = 60_000

/** The findings, metrics and events of n1. `pass` moves its clock on, and answers the findings. */
async function watching(t: Test) {
  const server = await sourceServer(t)
  const { records, world, context } = server
  const state = { passedMs: 0, isAccessOff: true, asked: 0 }
  const [sources, parts, events]: [FindingSource[], Part[], object[]] = [[], [], []]
  const host = {
    node: 'n1',
    log: silent,
    metrics: new Registry(),
    clock: { ...systemClock, now: () => state.passedMs, wall: () => Date.now() + state.passedMs },
    isAccessOff: () => state.isAccessOff,
    findings: { add: (source: FindingSource) => sources.push(source) },
    events: { add: (type: string, data: object) => events.push({ type, ...data }) },
    run: (_name: string, part: Part) => parts.push(part),
  } as unknown as Host
  const listeners = new Listeners()
  const own = {
    of: (name: string): HostReport => {
      const revision = records.sources.values.get(name)?.revisions.at(-1)?.id ?? null
      return { revision, progress: null, error: null, targets: [], ...(world.hosts.n1 as object) }
    },
    onChange: (listener: () => void) => listeners.add(listener),
  }
  setUpFindings(host, records, own, (names) => context.askHosts(names).finally(() => state.asked++))
  setUpMetrics(host, records, own)
  announceRevisions(host, records)
  for (const part of parts) await part.start()
  t.teardown(() => Promise.all(parts.map((part) => part.stop())))
  const pass = async (ms: number) => {
    state.passedMs += ms
    return (await Promise.all(sources.map((source) => source.find?.(new Map()) ?? []))).flat()
  }
  const report = (more: Partial<HostReport>) => {
    world.hosts.n1 = more
    listeners.notify()
    return pass(0)
  }
  return { ...server, state, events, metrics: host.metrics, pass, report }
}

t.test('a fetch that keeps failing is a finding, and names its source only to who may read it', async (t) => {
  const { operator, record, pass, state } = await watching(t)
  await operator('PUT /api/v1/files/payroll', SITE)
  await record('payroll', new Error('it answers 404'))
  t.same(await pass(0), [])
  t.match(await pass(2 * MINUTE_MS), [
    {
      code: 'source-fetch-fails',
      seen: 'the source "payroll" cannot be fetched: it answers 404',
      remedy: /files fetch payroll`/,
    },
  ])
  state.isAccessOff = false
  const diagnosis = { findings: await pass(0), hidden: [] }
  t.match(shownTo(diagnosis, (right) => right === 'files:read').findings, [{ seen: /payroll.*404/ }])
  t.notMatch(JSON.stringify(shownTo(diagnosis, (right) => right !== 'files:read')), /payroll|404/)
  await record('payroll', { a: '1' })
  t.same(await pass(0), [])
})

t.test('a copy is no finding while it moves, but when it stalls or keeps failing', async (t) => {
  const { record, pass, report, state } = await watching(t)
  await record('site', { a: '1' })
  for (const bytes of [1, 2, 3]) {
    await report({ revision: null, progress: { bytes, bytesInAll: 9 } })
    t.same(await pass(9 * MINUTE_MS), [])
  }
  t.match(await pass(MINUTE_MS), [
    { code: 'source-copy-lags', node: 'n1', seen: /nothing of \w{7} for 10 min/ },
  ])
  t.equal(state.asked, 0, 'no host is asked without a failure')
  t.same(await report({ revision: null, error: 'there is no room' }), [])
  await until(() => state.asked > 0)
  t.match(await pass(30_000), [{ code: 'source-copy-lags', seen: /there is no room/ }])
  t.same(await report({}), [])
})

t.test('a revision that no host has is one finding for the cluster', async (t) => {
  const { record, pass, report, world } = await watching(t)
  await record('site', { a: '1' })
  Object.assign(world.hosts, { n2: { revision: null }, n3: 'down' })
  await report({ revision: null, error: 'nobody has it' })
  await pass(30_000)
  await until(async () => (await pass(0))[0]?.code === 'source-lost')
  t.match(await pass(0), [{ id: 'source-lost::site', severity: 'fail', seen: /: push again$/ }])
})

t.test('an origin gets time to be fetched again', async (t) => {
  const { operator, record, pass, report, world, state } = await watching(t)
  await operator('PUT /api/v1/files/site', SITE)
  await record('site', { a: '1' })
  Object.assign(world.hosts, { n2: 'down', n3: 'down' })
  await report({ revision: null, error: 'nobody has it' })
  await until(() => state.asked > 0)
  t.same(await pass(9 * MINUTE_MS), [])
  t.match(await pass(MINUTE_MS), [{ code: 'source-lost', seen: /the origin is fetched again/ }])
})

t.test('a folder that fails, lags for long, or was changed by hand', async (t) => {
  const { record, pass, report } = await watching(t)
  const revision = await record('site', { a: '1' })
  const folder = (more: object) =>
    report({ targets: [{ folder: '/srv', revision, error: null, drift: null, ...more }] })
  t.same(await folder({}), [])
  t.same(await folder({ revision: null }), [])
  t.match(await pass(30 * MINUTE_MS), [
    { code: 'source-folder-fails', seen: /"\/srv" has lagged for 30 min/ },
  ])
  t.match(await folder({ error: 'for abc the command has failed', isOfCommand: true }), [
    {
      code: 'source-folder-fails',
      seen: /command/,
      remedy: /journalctl -u constellation-files@site.*rollback site/,
    },
  ])
  t.match(await folder({ error: 'the disk is full' }), [{ remedy: /^(?!.*rollback).*tries again by itself/ }])
  t.match(await folder({ sync: 'stopped' }), [
    { seen: /was stopped/, remedy: /files sync site \/srv --forget/ },
  ])
  t.match(await folder({ drift: { count: 3, paths: [] } }), [
    { code: 'source-folder-drifted', seen: /3 files in "\/srv"/, remedy: /files diff site --host n1`/ },
  ])
})

t.test('each new revision is one event, and metrics name sources only without access control', async (t) => {
  const { operator, record, events, metrics, state, report } = await watching(t)
  const [first, second] = [await record('site', { a: '1' }), await record('site', { a: '22' })]
  await operator('POST /api/v1/files/site/rollback')
  await operator('PUT /api/v1/files/other', SITE)
  await record('other', new Error('it answers 404'))
  t.match(events, [
    { type: 'source-changed', source: 'site', revision: first, cause: 'push' },
    { revision: second },
    { revision: first, cause: 'rollback' },
  ])
  await report({ revision: null })
  const text = await metrics.metrics()
  for (const line of [
    'fetch_failing{source="other"} 1',
    'copy_behind{source="site"} 1',
    'copy_behind{source="other"} 0',
    'revisions_total{cause="push"} 2',
  ])
    t.match(text, `\nconstellation_source_${line}\n`)
  state.isAccessOff = false
  t.notMatch(await metrics.metrics(), /"site"|"other"/)
})
