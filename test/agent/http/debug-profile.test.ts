import { url as inspectorUrl } from 'node:inspector'
import t, { type Test } from 'tap'
import { until } from '../../until.ts'
import { harness, listen } from './harness.ts'

async function agent(t: Test, heapMib = 50) {
  // Other test files share this process and its heap.
  const usage = { ...process.memoryUsage(), heapUsed: heapMib * 2 ** 20 }
  const measured = t.capture(process, 'memoryUsage', () => usage)
  const { app } = harness()
  t.teardown(() => app.close())
  const url = `http://127.0.0.1:${await listen(app)}/api/v1/debug/profile`
  return {
    app,
    accepted: () => until(() => measured().length > 0),
    profile: (duration: string, signal: AbortSignal | null = null) =>
      fetch(`${url}?duration=${duration}`, { method: 'PUT', signal }),
  }
}

t.test('a profile names functions, but not the patterns that they match', async (t) => {
  const { profile } = await agent(t)
  const busy = setInterval(function matchSlowly() {
    // V8 names only the patterns that it compiles during the profile.
    return new RegExp(`PLANTED"${performance.now()}|a+b`).test('a'.repeat(4000))
  }).unref()
  t.teardown(() => clearInterval(busy))
  const text = await until(async () => {
    const answer = await (await profile('300ms')).text()
    return answer.includes('(regular expression)') && answer
  })
  t.match(JSON.parse(text), { node: 'n1', pauseMs: Number, profile: { samples: Array } })
  t.match(text, /matchSlowly/)
  t.notMatch(text, /PLANTED/)
})

t.test('one profile runs at a time, without a port, until its caller leaves', async (t) => {
  const { profile, accepted } = await agent(t)
  const caller = new AbortController()
  const first = profile('1m', caller.signal)
  await accepted()
  t.equal((await profile('100ms')).status, 409)
  t.equal(inspectorUrl(), undefined)
  caller.abort()
  await t.rejects(first)
  await until(async () => (await profile('100ms')).ok)
})

t.test('an agent that stops sends what it has recorded', async (t) => {
  const { app, profile, accepted } = await agent(t)
  const answer = profile('1m').then((response) => response.json())
  await accepted()
  await app.close()
  const { startTime, endTime } = Object(await answer).profile
  t.ok(endTime - startTime < 30e6)
})

t.test('bad durations and a large heap are refused', async (t) => {
  const { profile } = await agent(t, 300)
  for (const duration of ['', '10', '0s', '-1s', '61s'])
    t.equal((await profile(duration)).status, 400, duration)
  t.match(await (await profile('1s')).text(), /the heap has 300 MiB/)
})
