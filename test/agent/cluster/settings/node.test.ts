import { writeFileSync } from 'node:fs'
import { pino } from 'pino'
import { announce } from '../../../../agent/cluster/settings/announcement.ts'
import { NodeSettings } from '../../../../agent/cluster/settings/node-settings.ts'
import { decodeRecord, encodeRecord, readSeen, seenFile } from '../../../../agent/cluster/settings/record.ts'
import { RecordFollower } from '../../../../agent/cluster/settings/record-follower.ts'
import { settingRows } from '../../../../agent/cluster/settings/rows.ts'
import { valueText } from '../../../../agent/cluster/settings/value-text.ts'
import { fromWritten, toWritten } from '../../../../agent/config/written.ts'
import { deviationFindings, ownSettingFindings } from '../../../../agent/findings/rules/settings.ts'
import { SETTINGS_KEY } from '../../../../consensus/client.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'
import { FakeConsensus } from '../../http/fake-consensus.ts'
import { SCHEMA, SETTING_PATHS, SETTINGS, withOptions } from '../../tables.ts'
import { configOf, recordOf } from './nodes.ts'

const log = pino({ level: 'silent' })
const codes = ({ effective, pending }: NodeSettings) =>
  ownSettingFindings(effective, pending).map(({ code }) => code)
const write = (client: FakeConsensus, value: Uint8Array) =>
  client.propose({ type: 'kv.set', key: SETTINGS_KEY, value, flags: 0n })

t.test('every value is read back as it is shown', async (t) => {
  const config = configOf(
    t.testdir(),
    `dns: { service_ttl: { web: 90s, "*": 1h }, recursors: ["::1"] }
snapshots: { every: 1h10m }
providers:
  docker: { socket: "tcp://127.0.0.1:1" }
  warp: { proxy: "socks5://127.0.0.1:1" }
  traefik: { version: "3.10", settle: 1.5s, entry_points: [a, b] }
  cloudflare: { zone: a.example, proxied_by_name: { a.example: true }, dry_run: false }
  rfc2136: { zone: b.example, server: "::1" }`,
  )
  for (const path of SETTING_PATHS) {
    const value = SETTINGS[path].read(config) ?? null
    if (value === null) continue
    const written = toWritten(SETTINGS[path], value)
    t.strictSame(
      [fromWritten(SETTINGS[path], written, []), fromWritten(SETTINGS[path], valueText(written), [])],
      [value, value],
      path,
    )
  }
})

t.test('no secret is a setting of the cluster, or shown', async (t) => {
  const risky = SETTING_PATHS.filter((path) => /path|URL/.test(SETTINGS[path].kind.allowed))
  t.strictSame(
    risky.filter((path) => SETTINGS[path].class === 'cluster'),
    // Nodes that disagreed about the CA would replace each other's certificates whenever the lease moves. These take no login.
    ['certificates.directory', 'certificates.staging_directory'],
  )
  const rows = settingRows(
    configOf(t.testdir(), 'lb: { check: "http://u:secret@127.0.0.1/a?key=secret" }'),
    {},
  )
  t.strictSame(rows.find(({ name }) => name === 'lb.check').value, ['http://***@127.0.0.1/a?***'])
})

t.test('a node can ignore the cluster, but not about who votes', async (t) => {
  const folder = t.testdir()
  const record = recordOf({ 'cluster.voters': 3, 'dns.only_passing': true })
  const settings = new NodeSettings(configOf(folder, 'dns: { only_passing: false }'), record, { log })
  t.strictSame(codes(settings), ['setting-overridden'])
  settings.reload(configOf(folder, 'cluster: { ignore_settings: true }'))
  t.match(settings.running, { cluster: { voters: 3 }, dns: { onlyPassing: false } })
  t.strictSame(codes(settings), ['settings-ignored'])
  const client = new FakeConsensus()
  await write(client, encodeRecord(recordOf({ 'cluster.learners': 1 })))
  t.match(
    settings.votingIn((await client.read('stale')).view),
    { voters: 5, learners: 1 },
    'the state counts, not the copy',
  )
})

t.test('a zone keeps its settings until the restart that takes it away', async (t) => {
  const own = configOf(t.testdir(), 'providers: { cloudflare: { token_file: /token } }')
  const zone = { 'providers.cloudflare.zone': ['a.example'], 'public_dns.names': ['nodes'] }
  const settings = new NodeSettings(own, recordOf(zone), { log })
  settings.follow(recordOf({ ...zone, 'public_dns.ttl': '5s' }))
  t.strictSame(codes(settings), [])
  settings.follow(recordOf({ 'dns.only_passing': true }))
  t.match(withOptions(settings.running), {
    dns: { onlyPassing: true },
    publicDns: { names: ['nodes'], ttlSeconds: 5, cloudflare: { tokenFile: '/token' } },
  })
  t.strictSame(codes(settings), ['restart-pending'])
})

t.test('a value that this release cannot read costs only itself', async (t) => {
  const record = recordOf({ 'cluster.voters': 7, 'checks.scripts': 'on', 'cluster.learners': 2 })
  const settings = new NodeSettings(configOf(t.testdir(), ''), record, { log })
  t.match(settings.running, { cluster: { voters: 5, learners: 2 }, checks: { scripts: 'off' } })
  t.strictSame(codes(settings), ['setting-not-applied', 'setting-not-applied'])
})

t.test('the kept record yields to no older state and to no garbage, but to another cluster', async (t) => {
  const own = configOf(t.testdir(), '')
  const client = new FakeConsensus()
  const follow = async (clusterId: string | null, index: number) => {
    const seen = { clusterId, index, settings: recordOf({ 'cluster.learners': 9 }) }
    const settings = new NodeSettings(own, seen.settings, { log })
    const learners: number[] = []
    settings.onChange(({ cluster }) => learners.push(cluster.learners))
    const follower = new RecordFollower(seen, { client, settings, log })
    await follower.start()
    return async () => {
      await until(() => learners.includes(2))
      await follower.stop()
      return learners
    }
  }
  const { index } = await write(client, encodeRecord(recordOf({ 'cluster.learners': 1 })))
  const taken = await follow(client.status().clusterId, index + 1)
  await write(client, Buffer.from('{"settings":{"a":null}}'))
  await write(client, encodeRecord(recordOf({ 'cluster.learners': 2 })))
  t.strictSame(await taken(), [2])
  t.strictSame(await (await follow('another', 1000))(), [2])
  t.strictSame(readSeen(own.dataDir, t.fail).settings, recordOf({ 'cluster.learners': 2 }))

  writeFileSync(seenFile(own.dataDir), '{')
  const warnings: string[] = []
  t.strictSame(readSeen(own.dataDir, (line) => warnings.push(line)).settings, {})
  t.match(warnings, [/settings.json cannot be read/])
})

t.test('gossip alone names the node that differs, and not one that takes no part', async (t) => {
  const folder = t.testdir()
  const files = [
    'providers: { traefik: { domain: a.example } }',
    'providers: { traefik: { hold: 60s } }',
    'lb: { address: 192.0.2.1 }',
    'providers: { traefik: false }',
  ]
  const members = files.map((yaml, i) => ({
    name: `n${i + 1}`,
    status: 'alive',
    meta: { settings: announce(configOf(folder, yaml)) },
  }))
  members.push({ name: 'old', status: 'alive', meta: {} })
  const seen = (isAnySet: boolean) => deviationFindings(SCHEMA, members, isAnySet).map((each) => each.seen)
  t.strictSame(seen(false), ['n1 has other settings of Traefik than n2 and 1 more'])
  t.equal(seen(true)[0], 'old is too old to follow the settings of the cluster')
})

t.test('what init proposes is committed only in a cluster that this node has created', async (t) => {
  const proposed = recordOf({ 'lb.address': ['192.0.2.1'] })
  const start = async (client: FakeConsensus, members: number) => {
    const own = configOf(t.testdir(), '')
    const status = client.status.bind(client)
    client.status = () => ({ ...status(), peers: status().peers.slice(0, members) })
    const settings = new NodeSettings(own, proposed, { log })
    const waiting: string[] = []
    settings.onChange(() => waiting.push(...settings.pending))
    const seen = { clusterId: null, index: 0, settings: proposed, isProposal: true }
    const follower = new RecordFollower(seen, { client, settings, log })
    await follower.start()
    await until(() => readSeen(own.dataDir, t.fail).clusterId !== null)
    await follower.stop()
    const committed = decodeRecord((await client.read('stale')).view.kvGet(SETTINGS_KEY)?.value)
    const kept = readSeen(own.dataDir, t.fail)
    t.strictSame([kept.settings, kept.isProposal], [committed, undefined])
    return { committed, waiting }
  }
  t.strictSame(await start(new FakeConsensus(), 1), { committed: proposed, waiting: [] })
  t.strictSame((await start(new FakeConsensus(), 3)).committed, {}, 'it has joined others')
  const client = new FakeConsensus()
  const theirs = recordOf({ 'cluster.learners': 1 })
  await write(client, encodeRecord(theirs))
  t.strictSame((await start(client, 1)).committed, theirs, 'the store had settings')
})
