import { Registry } from 'prom-client'
import t from 'tap'
import { MetricGroup, type Series } from '../../runtime/metrics.ts'

async function samples(registry: Registry): Promise<string[]> {
  return (await registry.metrics()).split('\n').filter((line) => line.startsWith('app_'))
}

t.test('a scrape shows the present total, also of a reading that takes time', async (t) => {
  const registry = new Registry()
  const app = new MetricGroup(registry, 'app_')
  let total = 2
  app.readCounter('runs_total', 'Runs', () => total)
  app.readGauge('debt', 'Debt', async () => -total)
  t.same(await samples(registry), ['app_runs_total 2', 'app_debt -2'])
  total = 3
  t.same(await samples(registry), ['app_runs_total 3', 'app_debt -3'])
})

t.test('a series disappears when it is no longer answered', async (t) => {
  const registry = new Registry()
  let series: Series[] = [['n1', 'probe', 1]]
  new MetricGroup(registry, 'app_').readGauges('peers', 'Peers', ['peer', 'state'], () => series)
  t.same(await samples(registry), ['app_peers{peer="n1",state="probe"} 1'])
  series = [['n2', 'replicate', 0]]
  t.same(await samples(registry), ['app_peers{peer="n2",state="replicate"} 0'])
})

t.test('groups without a registry count by themselves, even under the same name', async (t) => {
  const [one, other] = [1, 2].map(() => new MetricGroup(undefined, 'app_').counter('runs_total', 'Runs'))
  one.inc()
  t.equal((await one.get()).values[0].value, 1)
  t.equal((await other.get()).values[0].value, 0)
})
