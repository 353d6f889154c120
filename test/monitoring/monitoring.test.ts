// @long: run by `npm run test:long`

import { spawn, spawnSync } from 'node:child_process'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { type LocalNode, localCluster } from '../agent/local-cluster.ts'
import { codeBlocks, page, ROOT } from '../docs/pages.ts'
import { makeCa } from '../providers/certificates/test-ca.ts'
import { missingPrograms } from '../real/dns-tools.ts'
import { reservePorts } from '../real/ports.ts'
import { until } from '../until.ts'

interface Rule {
  readonly alert: string
  readonly expr: string
  readonly for?: string
  readonly labels: { readonly severity: string }
  readonly annotations: Record<string, string>
}

interface Panel {
  readonly id: number
  readonly type: string
  readonly title: string
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[]
}

const RULES_FILE = 'docs/operations/monitoring/rules.yaml'
const TESTS_FILE = 'test/monitoring/rule-tests.yaml'
const RULES: readonly Rule[] = parse(page(RULES_FILE)).groups[0].rules
const DASHBOARD = page('docs/operations/monitoring/dashboard.json')
const PANELS: readonly Panel[] = JSON.parse(DASHBOARD).panels
const skip = missingPrograms({ promtool: 'prometheus', prometheus: 'prometheus' })

t.setTimeout(180_000)

t.test('each alert has its section and a test', async (t) => {
  const text = page('docs/operations/monitoring/alerts.md')
  t.same(
    text.match(/(?<=^## ).*/gm),
    RULES.map(({ alert }) => alert),
  )
  for (const { alert, labels, annotations, for: wait } of RULES) {
    t.equal(annotations.runbook, `docs/operations/monitoring/alerts.md#${alert.toLowerCase()}`)
    const when = wait === undefined ? 'at once' : `after ${wait.replace('m', ' min')}`
    t.ok(text.includes(`${alert}\n\n${annotations.summary} \`${labels.severity}\`, ${when}.`), alert)
    t.ok(page(TESTS_FILE).includes(`"${alert}"`), alert)
  }
})

t.test('each panel has an id of its own, a description and a unit', async (t) => {
  t.equal(new Set(PANELS.map(({ id }) => id)).size, PANELS.length)
  for (const panel of PANELS.filter(({ type }) => type !== 'row'))
    t.match(panel, { description: /\.$/, fieldConfig: { defaults: { unit: String } } }, panel.title)
})

t.test('promtool accepts the rules, and each fires when it should', { skip, timeout: 90_000 }, async (t) => {
  for (const line of [`check rules --lint-fatal ${RULES_FILE}`, `test rules ${TESTS_FILE}`]) {
    const { status, stdout, stderr } = spawnSync('promtool', line.split(' '), { cwd: ROOT, encoding: 'utf8' })
    t.equal(status, 0, line, { stdout, stderr })
  }
})

/** Starts Prometheus with the configuration of the docs. Answers the way to ask it for the series of an expression. */
async function startPrometheus(t: Test, nodes: readonly LocalNode[]) {
  const folder = t.testdir({ 'rules.yaml': page(RULES_FILE) })
  const config = parse(codeBlocks(page('docs/operations/monitoring/README.md'))[0]?.code ?? '')
  Object.assign(config.scrape_configs[0], {
    scrape_interval: '1s',
    static_configs: [{ targets: nodes.map(({ address }) => address) }],
  })
  writeFileSync(join(folder, 'prometheus.yml'), JSON.stringify(config))
  const ports = reservePorts()
  const address = `127.0.0.1:${await ports.next()}`
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ]
  const child = spawn('prometheus', flags, { cwd: folder, stdio: 'ignore', timeout: 120_000 })
  const ended = once(child, 'exit')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await ended
    ports.release()
  })
  return async (expr: string): Promise<{ metric: Record<string, string>; value: [number, string] }[]> => {
    const query = expr
      .replaceAll('$job', 'constellation')
      .replaceAll('$node', 'n1')
      .replaceAll('$__rate_interval', '1m')
    const answer = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`)
    if (!answer.ok) throw new Error(await answer.text())
    return Object(await answer.json()).data.result
  }
}

/** Gives every panel something to show: one service is well, one is down, and one is in maintenance. */
async function use(node: LocalNode, folder: string): Promise<void> {
  const { chain, key } = makeCa().issue(['shop.test'])
  writeFileSync(join(folder, 'shop.pem'), chain + key, { mode: 0o600 })
  await node.run('certificates', 'import', join(folder, 'shop.pem'))
  const register = (service: object) => node.put('/v1/agent/service/register', service)
  await register({ Name: 'web', Check: { TCP: node.address, Interval: '1s', Status: 'passing' } })
  await register({ Name: 'db', Check: { TTL: '1h' } })
  await register({ Name: 'resting' })
  await node.put('/v1/agent/service/maintenance/resting?enable=true')
  await node.put('/v1/kv/a')
  await until(async () => (await fetch(`http://${node.address}/api/v1/traefik`)).ok)
  const resolver = new Resolver()
  resolver.setServers([Object(await (await fetch(`http://${node.address}/api/v1/status`)).json()).dns])
  await resolver.resolve4('web.service.consul')
}

t.test('a real Prometheus scrapes three agents', { skip, timeout: 120_000 }, async (t) => {
  const { n1, n2, n3, folder } = await localCluster(t, ['n1', 'n2', 'n3'], {
    providers: { traefik: {}, docker: { socket: join(import.meta.dirname, 'no-engine.sock') } },
    snapshots: { every: '1s' },
  })
  const ask = await startPrometheus(t, [n1, n2, n3])
  await use(n1, folder)
  const scrape = async (headers = {}) => (await fetch(`http://${n1.address}/metrics`, { headers })).text()
  const metrics = await scrape()
  // promtool takes a misspelt metric for one without data.
  for (const name of new Set((page(RULES_FILE) + DASHBOARD).match(/\b(constellation|process|nodejs)_\w+/g)))
    t.ok(metrics.includes(`# TYPE ${name.replace(/_bucket$/, '')} `), name)
  const own = `${metrics.match(/^(# \w+ )?constellation_.*/gm)?.join('\n')}\n`
  t.has(spawnSync('promtool', ['check', 'metrics'], { input: own, encoding: 'utf8' }), {
    status: 0,
    stderr: '',
  })

  for (const { expr, legendFormat } of PANELS.flatMap(({ targets }) => targets ?? [])) {
    const { metric } = await until(async () => (await ask(expr))[0], { why: expr })
    for (const [, label = ''] of legendFormat.matchAll(/{{(\w+)}}/g))
      t.ok(metric[label], `${expr} has ${label}`)
  }
  // Grafana leaves a panel that shows names blank if there is no series: `noValue` only replaces a value.
  const leader = PANELS.find(({ title }) => title === 'Leader')?.targets?.[0]?.expr ?? ''
  const leaders = async (job: string) =>
    (await ask(leader.replaceAll('$job', job))).map(({ metric }) => metric.node)
  await until(async () => /^n\d$/.test((await leaders('constellation')).join()))
  t.strictSame(await leaders('leaderless'), ['none'])

  const raised = async () => {
    const found = await Promise.all(
      RULES.map(async ({ alert, expr }) => ((await ask(expr)).length > 0 ? [alert] : [])),
    )
    // That one depends on the machine.
    return found
      .flat()
      .filter((alert) => alert !== 'ConstellationDiskSlow')
      .join(' ')
      .replaceAll('Constellation', '')
  }
  await until(async () => (await raised()) === 'ServiceDown DockerGone', { why: raised })
  t.match(metrics, 'constellation_catalog_services_down{node="n1"} 1\n', 'maintenance does not count')

  t.match(metrics, 'service="db"')
  t.match(metrics, 'certificate="shop.test"')
  const { secret } = Object(
    await (await fetch(`http://${n1.address}/api/v1/access/enable`, { method: 'PUT' })).json(),
  )
  const guarded = await scrape({ authorization: `Bearer ${secret}` })
  t.ok(
    guarded.includes('services_down') && !guarded.includes('service="db"'),
    'access control hides the names',
  )
  t.ok(
    /certificate="[0-9a-f]{16}"/.test(guarded) && !guarded.includes('shop.test'),
    'also those of certificates',
  )
  await until(async () => (await raised()) === 'NoMetrics AgentDown', { why: raised })
})
