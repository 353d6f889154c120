import { join } from 'node:path'
import t from 'tap'
import { withDefaults } from '../../../../agent/cli/setup/cluster-values.ts'
import { encodeRecord } from '../../../../agent/cluster/settings/record.ts'
import { SETTINGS_KEY } from '../../../../consensus/client.ts'
import { inProcess } from '../../cli/run.ts'
import { withOptions } from '../../tables.ts'
import { configOf, nodesWith, recordOf } from './nodes.ts'

const DOMAIN = 'providers.traefik.domain'
const OLD = 'providers: { traefik: { domain: old.example } }'

t.test('the cluster outweighs the file until the value is unset, and says so everywhere', async (t) => {
  const { run, nodes } = await nodesWith(t, OLD, '')
  const domains = () => nodes.map(({ settings }) => withOptions(settings.running).providers.traefik.domain)
  t.match((await run('settings list')).out, /traefik.domain +old.example +file +- +- +n2: none\n/)
  t.equal((await run(`settings set ${DOMAIN} Example.COM.`)).out, `set ${DOMAIN} to example.com\n`)
  t.strictSame(domains(), ['example.com', 'example.com'])
  t.strictSame(await run(`settings get ${DOMAIN}`), { code: 0, out: 'example.com\n', err: '' })
  t.match(
    (await run('settings list')).out,
    /example.com +cluster +127.0.0.1 on n1 +1970-01-01T00:00:00Z +-\n/,
  )

  const [{ settings, lines, follower }] = nodes
  const { file } = settings.own
  const warning = `${file}:1: ${DOMAIN}: old.example is overridden by the cluster's example.com, set by 127.0.0.1 on n1 at 1970-01-01T00:00:00Z`
  settings.reload(settings.own)
  t.strictSame(lines, [warning, warning])
  t.equal((await run('reload')).err, `warning: ${warning}\n`)
  await follower.stop()
  t.strictSame(await inProcess('validate', file), {
    code: 0,
    out: `ok: ${file}\n`,
    err: `warning: ${warning}\n`,
  })
  const shown = (await run('config show --changed')).out
  t.match(shown, /traefik.domain +cluster +example.com +\(overrides old.example of .*c.yaml:1\)/)
  t.equal((await inProcess('config', 'show', '--changed', '--config', file)).out, shown)

  await follower.start()
  t.equal((await run(`settings unset ${DOMAIN}`)).out, `unset ${DOMAIN} (was example.com)\n`)
  t.strictSame(domains(), ['old.example', null])
})

t.test('a wrong order says why and writes nothing', async (t) => {
  const { run, client, app } = await nodesWith(t, '', 'public_dns: { ttl_by_name: { a.mine.example: 5s } }')
  for (const [line, err] of Object.entries({
    'set cluster.learners 2 cluster.voters 4': /cluster.voters: "4" .* allowed: 3, 5/,
    'set cluster.voter 3': /did you mean cluster.voters\?/,
    'get voters': /did you mean cluster.voters\?/,
    'unset toString': /is no setting/,
    'set cluster.bootstrap_expect 3': /belongs to each node/,
    'set providers.cloudflare.token_file /x': /belongs to each node/,
    'set providers.cloudflare.base_url https://other.example': /belongs to each node/,
    'set providers.rfc2136.zone example.com': /providers.rfc2136.server: not set/,
    'set providers.cloudflare.zone example.com': /n2 could not apply this: .*c.yaml:1: .* is in no zone/,
    'set providers.traefik.entry_points web websecure': /websecure has no value/,
    'set cluster.voters 3 --cas 7': /somebody else has changed/,
  })) {
    t.match(await run(`settings ${line}`), { code: /1|64/, err }, line)
  }
  for (const body of ['[]', '{"cluster.voters":[3]}', '{"lb.address":{}}', '{"dns.service_ttl":{"a":null}}'])
    t.equal((await app.inject({ method: 'PUT', url: '/api/v1/settings', body })).statusCode, 400, body)
  t.equal((await app.inject({ method: 'PUT', url: '/api/v1/settings/adopt?dryrun' })).statusCode, 400)
  t.match((await run(`kv put ${SETTINGS_KEY} x`)).err, /`constellation settings` changes them/)
  t.equal((await client.read('stale')).view.size.keys, 0)
})

t.test('orders at the same time all count, and leave a name of a later release alone', async (t) => {
  const { run, client, nodes } = await nodesWith(t, '', '')
  const later = { 'later.thing': { ...recordOf({ a: [1] }).a, more: true } }
  await client.propose({ type: 'kv.set', key: SETTINGS_KEY, value: encodeRecord(later), flags: 0n })
  const wishes = [{ 'cluster.voters': 3 }, { 'cluster.learners': 1 }]
  await Promise.all(nodes.map(({ cluster }, i) => cluster.change({ wishes: wishes[i], setBy: 'a test' }, {})))
  t.match((await run('settings list')).out, /later.thing +1 +cluster .* n1, n2: too old to know it/)
  t.match(nodes[1].settings.record, {
    ...later,
    'cluster.voters': { value: 3 },
    'cluster.learners': { value: 1 },
  })
  t.strictSame(nodes[1].lines, ['not applied: later.thing: is no setting of the cluster in this release'])
  t.equal((await run('settings unset later.thing')).out, 'unset later.thing (was 1)\n')
})

t.test('a setting waits until every voter knows it', async (t) => {
  const { run, members, status, handlers } = await nodesWith(t, '', '')
  handlers.delete('n2')
  t.equal((await run('settings set cluster.voters 3')).code, 0, 'a silent voter of this release')
  t.equal((await run('settings list')).err, 'warning: no answer from n2\n')
  members[1].meta = {}
  t.match(
    (await run('settings set cluster.voters 5')).err,
    /the voter n2 cannot take cluster.voters .* upgrade/,
  )
  t.equal((await run('settings unset cluster.voters')).code, 0)
  members[1].status = 'failed'
  t.match((await run('settings set cluster.voters 5')).err, /the voter n2 does not answer/)
  status.peers[1].voter = false
  t.equal((await run('settings set cluster.voters 5')).code, 0)
})

t.test('adopt takes what the file says about the cluster, and nothing else', async (t) => {
  const { run, nodes } = await nodesWith(t, `${OLD}\nmesh: { connections_max: 8, on_demand_max: 99 }`, '')
  t.match(
    (await run('settings adopt --dry-run')).out,
    /^would set mesh.connections_max to 8; .* restart\nwould set/,
  )
  t.strictSame(nodes[1].settings.record, {})
  await run('settings adopt')
  t.strictSame(Object.keys(nodes[1].settings.record), ['mesh.connections_max', DOMAIN])
  t.strictSame(nodes[0].lines, [])
  t.equal((await run('settings get mesh.connections_max')).err, 'warning: n2: 128 until a restart\n')
  t.equal((await run('settings adopt')).out, 'nothing to change\n')
})

t.test('the HTTP interface follows at once', async (t) => {
  const { run, app } = await nodesWith(t, '')
  const put = async (url: string, body: string) => (await app.inject({ method: 'PUT', url, body })).statusCode
  const session = () => put('/v1/session/create', '{"TTL":"2s","NodeChecks":[]}')
  t.strictSame([await session(), await put('/v1/kv/a', 'x'.repeat(40_000))], [500, 200])
  await run('settings set sessions.ttl_min 2s kv.store_bytes_max 65536')
  t.strictSame([await session(), await put('/v1/kv/b', 'x'.repeat(40_000))], [200, 507])
})

t.test('a restore brings the settings back, and asks first in another cluster', async (t) => {
  const { run, folder, status } = await nodesWith(t, '')
  const file = join(folder, 'keys.tgz')
  const learners = async () => (await run('settings get cluster.learners')).out.trim()
  await run('settings set cluster.learners 1')
  for (const key of ['a', 'z']) await run(`kv put ${key} saved`)
  await run('snapshot save', file)
  await run('settings set cluster.learners 2')
  await run('snapshot restore', file)
  t.equal(await learners(), '1')
  status.clusterId = 'another'
  t.equal((await run('snapshot restore', file)).code, 0, 'equal settings need no choice')
  await run('settings set cluster.learners 2')
  await run('kv put z later')
  t.match(await run('snapshot restore', file), {
    code: 1,
    err: /another cluster and would change cluster.learners/,
  })
  t.match((await run('kv get z')).out, 'later')
  await run('snapshot restore --settings keep', file)
  t.match(
    [await learners(), (await run('kv get a')).out, (await run('kv get z')).out],
    ['2', 'saved', 'saved'],
  )
  await run('snapshot restore --settings restore', file)
  t.equal(await learners(), '1')
})

t.test('what init has set needs no choice if the snapshot says nothing about it', async (t) => {
  const { run, folder, status, client } = await nodesWith(t, '')
  const [bare, other] = [join(folder, 'bare.tgz'), join(folder, 'other.tgz')]
  await run('kv put a saved')
  await run('snapshot save', bare)
  await run('settings set providers.traefik.retries false')
  await run('snapshot save', other)
  await run('kv put a later')
  status.clusterId = 'new'
  const { record } = withDefaults({ record: {}, changes: [] }, configOf(folder, ''), {
    'providers.traefik.retries': true,
  })
  await client.propose({ type: 'kv.set', key: SETTINGS_KEY, value: encodeRecord(record), flags: 0n })
  t.match(await run('snapshot restore', bare), { code: 0, out: /settings +kept/ })
  t.match((await run('kv get a')).out, 'saved')
  t.match((await run('settings get providers.traefik.retries')).out, 'true')
  t.match(await run('snapshot restore', other), { code: 1, err: /would change providers.traefik.retries/ })
})
