import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { gzipSync } from 'node:zlib'
import { message } from '../../../../consensus/etcd/protobuf.ts'
import { INTAKE, Intake } from '../../../../providers/projects/requests/intake.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

const CLOCK = { now: () => 0, wall: () => 1000, after: systemClock.after }

type Attributes = Record<string, string | number>

function batchOf(...records: readonly Attributes[]): Buffer {
  return batchFrom('1.43.0', records)
}

function batchFrom(exporter: string, records: readonly Attributes[]): Buffer {
  const attribute = ([key, value]: [string, string | number]): Buffer =>
    message({ 1: key, 2: message({ [typeof value === 'string' ? 1 : 3]: value }) })
  const encoded = records.map((each) => message({ 6: Object.entries(each).map(attribute) }))
  return gzipSync(
    message({
      1: message({
        1: message({ 1: [attribute(['telemetry.sdk.version', exporter])] }),
        2: message({ 2: encoded }),
      }),
    }),
  )
}

t.test('texts are short and printable, and have no query; a repeated batch counts once', async (t) => {
  const intake = new Intake(CLOCK)
  const batch = batchOf({
    RequestPath: '/<b>\u001b[2J\u202e?key=secret',
    RequestHost: 'a\nb',
    RequestMethod: 'M'.repeat(99),
    Duration: 1_250_000,
    ClientAddr: 'secret',
  })
  const requests = await intake.read(batch)
  t.hasStrict(requests, [
    { path: '/<b>%1B[2J%E2%80%AE', host: 'a%0Ab', method: `${'M'.repeat(15)}…`, durationMs: 1.25 },
  ])
  t.notMatch(JSON.stringify(requests), /secret/)
  t.strictSame(await intake.read(batch), [])
  t.equal(intake.skippedAtMs, 0)
})

t.test('a request holds on to nothing of a long URL', async (t) => {
  setFlagsFromString('--expose-gc')
  const used = (): number => {
    runInNewContext('gc(); gc()')
    return process.memoryUsage().heapUsed + process.memoryUsage().external
  }
  const batch = batchOf({ RequestPath: `/${'a'.repeat(900_000)}` })
  const [before, kept] = [used(), [] as unknown[]]
  for (let i = 0; i < 50; i++) kept.push(...(await new Intake(CLOCK).read(batch)))
  t.ok(used() - before < 10e6)
  t.equal(kept.length, 50)
})

t.test('each loss is noted', async (t) => {
  const cases = [
    ['no gzip', Buffer.from('x'), 0],
    ['cut off', gzipSync(Buffer.from([10, 99, 1])), 0],
    ['too large', batchOf({ RequestPath: 'a'.repeat(INTAKE.bytesMax) }), 0],
    ['too many', batchOf(...Array(INTAKE.recordsMax + 1).fill({})), 0],
    ["Traefik's queue was full", batchOf(...Array(500).fill({})), 500],
  ] as const
  for (const [name, batch, count] of cases) {
    const intake = new Intake(CLOCK)
    t.strictSame([(await intake.read(batch)).length, intake.skippedAtMs], [count, 1000], name)
  }
})

t.test(
  'an exporter that sends a full queue at once is paced, and loses requests only while it waits',
  async (t) => {
    const timers = new FakeTimers(1000)
    const now = () => timers.now()
    const intake = new Intake({ now, wall: now, after: (ms, fire) => timers.after(ms, fire) })
    const batch = (count: number) => batchFrom('1.47.0', Array(count).fill({ StartUTC: now() * 1e6 }))
    const full = async (): Promise<void> => {
      const reading = intake.read(batch(500))
      await until(() => timers.pending().length > 0)
      t.same(timers.pending(), [250])
      timers.advance(250)
      t.equal((await reading).length, 500)
    }
    await full()
    t.equal((await intake.read(batch(100))).length, 100, 'a batch that is not full is answered at once')
    timers.advance(100)
    await full()
    t.equal(intake.skippedAtMs, 0)
    await full()
    t.equal(intake.skippedAtMs, 1600, 'this queue was full before the last answer had left')
  },
)

t.test('a flood gets a fifth of the time', async (t) => {
  let [nowMs, taken] = [0, 0]
  const intake = new Intake({ ...CLOCK, now: () => nowMs })
  for (let i = 0; i < 500; i++) {
    const reading = intake.read(batchOf({ Duration: i }))
    nowMs += 100
    taken += (await reading).length
  }
  t.equal(taken, 110, 'of 500, with the ten of the first second')
  t.equal(intake.skippedAtMs, 1000)
})
