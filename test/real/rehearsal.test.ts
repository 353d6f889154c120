// @long: run by `npm run test:long`

import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { RestoreReport } from '../../agent/cluster/snapshot/plan.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'
import { FEATURES, type Feature } from './rehearsal/features.ts'
import { Host } from './rehearsal/host.ts'

const NAMES = ['n1', 'n2', 'n3']

/** Three new hosts with a new cluster key and a new operator token. */
async function found(t: Test, env: Readonly<Record<string, string>>) {
  const cluster = await Cluster.create(t)
  const https: string[] = []
  for (const _ of NAMES) https.push(`127.0.0.1:${await cluster.freePort()}`)
  await cluster.addFounders(NAMES, (name) => ({
    env: {
      ...env,
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      CONSTELLATION_TLS_LISTEN: https[NAMES.indexOf(name)] ?? '',
    },
  }))
  const hosts = cluster.agents.map((agent, i) => new Host(agent, https[i] ?? '')) as [Host, Host, Host]
  for (const { agent } of hosts) agent.start()
  for (const { agent } of hosts) await until(async () => (await agent.ask('/readyz')).status === 200)
  const { secret } = JSON.parse(await hosts[0].run('access enable --json'))
  for (const { agent } of hosts) agent.secret = secret
  return { cluster, hosts, secret }
}

/** Waits until the JSON of what a host shows of a feature fits, and answers it. */
function sight(host: Host, { look }: Feature, fits: (json: string) => boolean): Promise<string> {
  let json = ''
  return until(
    async () => {
      json = JSON.stringify(await look(host))
      return fits(json) && json
    },
    { why: () => `${host.agent.name} shows ${json}` },
  )
}

/** Breaks and mends the folder of the scheduled snapshots, and answers the file that is saved then. */
async function nextScheduled(t: Test, host: Host): Promise<Buffer> {
  const directory = join(host.agent.dataDir, 'snapshots')
  const hasFailed = async () =>
    (await host.attempt('status')).out.includes('could not save its scheduled snapshot')
  renameSync(directory, `${directory}.before`)
  writeFileSync(directory, '')
  await t.resolves(until(hasFailed), '`status` tells of a failed snapshot')
  rmSync(directory)
  await until(async () => !(await hasFailed()))
  return readFileSync(
    join(directory, await until(() => readdirSync(directory).find((name) => name.endsWith('.tgz')))),
  )
}

t.setTimeout(120_000)

void t.test(
  'all hosts are lost, and one restore onto three new ones brings everything back',
  { timeout: 115_000 },
  async (t) => {
    const features = Object.entries(FEATURES)
    const env = { CONSTELLATION_SNAPSHOTS_EVERY: '1s' }
    for (const [, feature] of features) Object.assign(env, await feature.env?.(t))
    const old = await found(t, env)
    for (const [, feature] of features) await feature.use?.(old.hosts[0])
    const before = new Map<string, string>()
    for (const [name, feature] of features)
      before.set(name, await sight(old.hosts[0], feature, (json) => json.includes(feature.shows)))
    const file = join(old.cluster.folder, 'saved.tgz')
    writeFileSync(file, await nextScheduled(t, old.hosts[1]))
    for (const { agent } of old.hosts) {
      await agent.kill()
      rmSync(agent.dataDir, { recursive: true })
    }

    const { hosts } = await found(t, env)
    const [n1, n2] = hosts
    t.match(await n2.attempt(`snapshot restore ${file}`), {
      code: 1,
      err: /nothing was restored: .*--settings restore.*--access restore.*--old-key-file/,
    })
    t.equal(await n1.agent.get('app/a'), null)
    const flags = `--settings restore --access restore --old-key-file ${old.cluster.keyFile}`
    const { parts }: RestoreReport = JSON.parse(await n2.run(`snapshot restore --json ${flags} ${file}`))
    t.equal(
      (await n2.agent.ask('/v1/kv/app/a')).text,
      'ACL not found',
      'the token of the new cluster has ended',
    )
    for (const { agent } of hosts) agent.secret = old.secret
    for (const { part, outcome } of parts)
      t.equal(outcome, FEATURES[part]?.afterwards ? 'kept' : 'restored', part)
    for (const [name, feature] of features) {
      await feature.afterwards?.(n1)
      const fits = (json: string) =>
        feature.isLost ? !json.includes(feature.shows) : json === before.get(name)
      for (const host of hosts) await t.resolves(sight(host, feature, fits), `${name} on ${host.agent.name}`)
    }

    t.match(
      await n1.run(`snapshot restore ${file}`),
      /\nttl-keys +restored +1 key.*\npublic-dns +kept .*\nin no snapshot: sessions/s,
      'a repetition needs no flag',
    )
    const told = (await n2.run('audit --json')) + n2.agent.logText()
    t.notOk(told.includes(readFileSync(old.cluster.keyFile, 'utf8').trim()), 'the old key is not recorded')
  },
)
