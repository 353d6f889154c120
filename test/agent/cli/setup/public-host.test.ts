import { join } from 'node:path'
import t from 'tap'
import { withDefaults, withFlags } from '../../../../agent/cli/setup/cluster-values.ts'
import { offer as entrances, plan } from '../../../../agent/features/public-dns/setup.ts'
import { offer as tunnels } from '../../../../agent/features/reach/setup.ts'
import { loadConfig, TABLES } from '../../tables.ts'
import { installedHost } from '../doctor-host.ts'
import { inProcess } from '../run.ts'

t.test('what init proposes depends on the addresses of the host', async (t) => {
  const file = join(t.testdir({ 'c.yaml': '{}' }), 'c.yaml')
  const config = loadConfig({ file, flags: {}, env: {}, hostname: 'n1', onWarning: () => {} })
  const proposed = async (advertised: string, networks: string, { given = {}, isNewCluster = true } = {}) => {
    const own = networks
      .split(' ')
      .map((cidr) => ({ address: cidr.split('/')[0], bits: Number(cidr.split('/')[1]) }))
    const offers = [tunnels, entrances].map((offer) =>
      offer({ config, isNewCluster }, { given, addresses: { advertised, own } }),
    )
    return (await Promise.all(offers)).flatMap((each) => each?.flag ?? []).join(' ')
  }
  const both = 'tunnels-only all-entrances'
  t.equal(await proposed('11.0.0.1', '11.0.0.1/24'), both)
  t.equal(
    await proposed('10.0.0.2', '11.0.0.1/32 10.0.0.2/24'),
    both,
    'a private network beside the public one',
  )
  t.equal(await proposed('11.0.0.1', '172.31.0.5/20'), both, '1:1 NAT')
  t.equal(await proposed('3ffe::1', '3ffe::1/64'), both)
  t.equal(await proposed('10.128.0.2', '10.128.0.2/32'), 'all-entrances')
  t.equal(await proposed('192.168.1.5', '192.168.1.5/24 3ffe::1/64'), '', 'a home with IPv6')
  t.equal(await proposed('100.64.0.1', '192.168.1.5/24 100.64.0.1/32'), '', 'a home with Tailscale')
  t.equal(await proposed('11.0.0.1', '11.0.0.1/24', { given: { address: '11.0.0.9' } }), 'tunnels-only')
  t.equal(await proposed('11.0.0.1', '11.0.0.1/24', { isNewCluster: false }), '')

  const choices = { 'tunnels-only': true, 'all-entrances': true } as const
  const flagged = withFlags(
    {},
    config,
    TABLES.setups.flatMap(({ flags }) => flags),
    choices,
  )
  const { changes } = withDefaults(flagged, config, (await plan(choices, { config })).defaults)
  t.strictSame(
    changes.map(({ name, value }) => `${name}=${value}`),
    ['providers.reach.tunnels_only=true', 'public_dns.entrances=all', 'public_dns.ttl=10s'],
  )
})

t.test('setting all entrances by hand proposes a short TTL', async (t) => {
  const { agent, answers } = await installedHost(t)
  const changes = [{ name: 'public_dns.entrances', before: null, value: 'all' }]
  answers['PUT /api/v1/settings'] = { body: JSON.stringify({ changes }) }
  const set = (...more: string[]) =>
    inProcess('settings', 'set', 'public_dns.entrances', 'all', ...more, '--http-addr', agent.address)
  t.match((await set()).err, /settings set public_dns.ttl 10s/)
  t.equal((await set('public_dns.ttl', '5s')).err, '')
})
