import t from 'tap'
import { PoolSite } from './site.ts'
import { streamScenarios } from './streams.ts'

t.setTimeout(240_000)
t.test('pools on a real Docker engine', { timeout: 240_000 }, async (t) => {
  const site = new PoolSite()
  t.teardown(() => site.close())
  await site.start()
  await streamScenarios(t, site)
})
