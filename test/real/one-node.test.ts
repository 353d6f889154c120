// @long: run by `npm run test:long`

import { spawn } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../until.ts'
import { clusterTest, ms } from './cluster.ts'
import { runCommand } from './command.ts'
import { executable } from './executable.ts'
import { ask } from './http.ts'
import { goneClients, manyWait } from './one-node/blocking-queries.ts'
import { moreConnectionsThanFiles } from './one-node/connections.ts'
import { digAsks, dnsSettings, withoutDns } from './one-node/dns.ts'
import { reload } from './one-node/reload.ts'
import { serviceFiles } from './one-node/service-files.ts'
import { reservePorts } from './ports.ts'

const READY_MS_MAX = 500
/** On a busy machine, the start may take this many times as long as printing the version does at that moment. */
const VERSIONS_MAX = 6
const ATTEMPTS_MAX = 8

t.test('a single node is ready in a moment, from a copied file alone', { timeout: 60_000 }, async (t) => {
  const ports = reservePorts()
  const empty = mkdtempSync(join(tmpdir(), 'constellation-test-'))
  t.teardown(() => {
    ports.release()
    rmSync(empty, { recursive: true, force: true, maxRetries: 3 })
  })
  copyFileSync(await executable(), join(empty, 'constellation'))
  const times: number[] = []
  // The best of several: other tests may keep this machine busy.
  const yardsticks: number[] = []
  const isFast = (): boolean =>
    times.some((time, i) => time < Math.max(READY_MS_MAX, VERSIONS_MAX * (yardsticks[i] ?? 0)))
  for (let attempt = 0; attempt < ATTEMPTS_MAX && !isFast(); attempt++) {
    yardsticks.push((await runCommand('./constellation', ['version'], { cwd: empty })).ms)
    const [http, mesh, dns] = [await ports.next(), await ports.next(), await ports.next()]
    const started = performance.now()
    const child = spawn(
      'env',
      [
        ...['-i', 'PATH=', './constellation', 'agent', '--node', 'solo', '--data-dir', `data${attempt}`],
        ...['--http', `127.0.0.1:${http}`, '--mesh', `127.0.0.1:${mesh}`, '--dns', `127.0.0.1:${dns}`],
      ],
      { cwd: empty, stdio: ['ignore', 'ignore', 'inherit'] },
    )
    const exited = new Promise<number | null>((resolve) => child.once('exit', (code) => resolve(code)))
    try {
      await until(async () => (await ask(http, '/readyz')).status === 200, { why: '/readyz is 200' })
      times.push(performance.now() - started)
      t.match(await ask(http, '/v1/kv/a', { method: 'PUT', body: 'x' }), { status: 200, text: 'true' })
      t.match(await ask(http, '/v1/kv/a?raw'), { status: 200, text: 'x' })
      const leases = (await until(
        async () => {
          const rows = (await ask(http, '/api/v1/leases')).json() as { heldBySelf: boolean }[]
          return rows.every(({ heldBySelf }) => heldBySelf) && rows
        },
        { why: 'it holds every lease' },
      )) as readonly unknown[]
      t.equal(leases.length, 2)
      child.kill('SIGTERM')
      t.equal(await exited, 0)
    } finally {
      child.kill('SIGKILL')
      await exited
    }
  }
  t.ok(isFast(), `ready within ${ms(READY_MS_MAX)} once: ${times.map(ms).join(', ')}`)
  t.comment(`start to /readyz 200: ${times.map(ms).join(', ')}; version: ${yardsticks.map(ms).join(', ')}`)
  const left = readdirSync(empty).filter((name) => !/^(constellation|data\d)$/.test(name))
  t.strictSame(left, [], 'nothing else is written')
})

clusterTest('one node alone', { nodes: 0, timeoutMs: 110_000 }, async (t, cluster) => {
  const config = join(cluster.folder, 'agent.yaml')
  writeFileSync(config, 'log: { level: info }\n')
  const directory = join(cluster.folder, 'services')
  mkdirSync(directory)
  const dnsmasq = await cluster.freePort()
  const agent = await cluster.add('n1', {
    join: [],
    args: ['--config', config],
    env: { CONSTELLATION_PROVIDERS_FILES_DIRECTORY: directory, ...dnsSettings(dnsmasq) },
  })
  await cluster.start()
  await t.test('2,000 blocking queries', (t) => manyWait(t, agent))
  await t.test('clients that go away leave nothing behind', (t) => goneClients(t, agent))
  await t.test('service files and maintenance, over a restart', (t) => serviceFiles(t, cluster, directory))
  await t.test('dig asks an agent', { skip: withoutDns }, (t) => digAsks(t, agent, dnsmasq))
  await t.test('SIGUSR1 opens no debugger', async (t) => {
    agent.signal('SIGUSR1')
    await until(() => agent.log().some(({ signal }) => signal === 'SIGUSR1'), { why: 'it is heard' })
    t.notMatch(readFileSync(agent.logFile, 'utf8'), 'Debugger listening')
  })
  await t.test('more connections than open files', (t) => moreConnectionsThanFiles(t, cluster, agent))
  await t.test('SIGHUP reads the configuration again', (t) => reload(t, agent, config))
})
