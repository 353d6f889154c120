// @long
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { CertificateList } from '../../agent/features/certificates/manage/list.ts'
import type { Finding } from '../../agent/findings/finding.ts'
import { startZone } from '../providers/certificates/dns-01/scene.ts'
import { BIND_MISSING } from '../providers/public-dns/servers/bind.ts'
import { until } from '../until.ts'
import type { AgentProcess } from './agent-process.ts'
import { lacksPebble, startPebble } from './certificates/pebble.ts'
import { runCli } from './cli.ts'
import { Cluster } from './cluster.ts'

const WITHIN_MS = 60_000
t.setTimeout(300_000)

const listOf = (agent: AgentProcess) => agent.json<CertificateList>('/api/v1/certificates')
const holderAt = async (agent: AgentProcess) =>
  (await agent.leases()).find(({ name }) => name === 'certificates')?.holder
const codesAt = async (agent: AgentProcess) =>
  (await agent.json<{ findings: readonly Finding[] }>('/api/v1/findings')).findings.map(({ code }) => code)

t.test(
  'three agents order from pebble',
  { skip: lacksPebble || BIND_MISSING, timeout: 300_000 },
  async (t) => {
    const bind = await startZone()
    t.teardown(() => bind.stop())
    const pebble = await startPebble({ dnsServer: `127.0.0.1:${bind.port}` })
    t.teardown(() => pebble.stop())
    const { zone } = bind
    const cluster = await Cluster.create(t)
    const rootOf = (name: string) => join(cluster.folder, `${name}-root.pem`)
    await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
      env: {
        CONSTELLATION_CERTIFICATES_DIRECTORY: pebble.directoryUrl,
        CONSTELLATION_CERTIFICATES_CA_FILE: rootOf(name),
        CONSTELLATION_NODE_PUBLIC_IPV4: `203.0.113.${name.slice(1)}`,
        CONSTELLATION_NODE_PUBLIC_IPV6: 'off',
        CONSTELLATION_LB_CHECK: `127.0.0.1:${bind.port}`,
        CONSTELLATION_PROVIDERS_RFC2136_ZONE: zone,
        CONSTELLATION_PROVIDERS_RFC2136_SERVER: `127.0.0.1:${bind.port}`,
        CONSTELLATION_PROVIDERS_RFC2136_KEY_FILE: bind.options.keyFile,
        CONSTELLATION_PROVIDERS_RFC2136_DRY_RUN: 'false',
      },
    }))
    for (const name of ['n2', 'n3']) writeFileSync(rootOf(name), pebble.serverRoot)
    await cluster.start()
    const [n1, n2, n3] = cluster.agents as [AgentProcess, AgentProcess, AgentProcess]
    const label = (name: string, host: string) => {
      const router = `traefik.http.routers.${name}`
      const Tags = [
        'traefik.enable=true',
        `${router}.rule=Host(\`${host}\`)`,
        `${router}.tls.certresolver=constellation`,
      ]
      return n1.ask('/v1/agent/service/register', {
        method: 'PUT',
        body: JSON.stringify({ Name: name, Port: 8080, Tags }),
      })
    }
    const eventually = <T>(look: () => Promise<T>) =>
      until(look, { within: WITHIN_MS, why: async () => JSON.stringify((await listOf(n1)).orders) })

    await t.test('without an address there is no lease', async (t) => {
      await label('web', `web.${zone}`)
      t.equal(await holderAt(n1), undefined)
      t.match(await runCli(n1, ['certificates', 'order', zone]), { code: 1, err: /ordering is off/ })
    })

    await t.test('one setting and one label give one order, by a node that has the root', async (t) => {
      t.match(await runCli(n1, ['settings', 'set', 'certificates.email', 'ops@example.com']), { code: 0 })
      for (const agent of cluster.agents)
        await eventually(async () => (await listOf(agent)).orders[0]?.state === 'valid')
      t.match((await listOf(n3)).orders, [{ id: `*.${zone}`, names: [`web.${zone}`], challenge: 'dns-01' }])
      t.same([pebble.accounts(), pebble.orders(), pebble.issued()], [1, 1, 1])
      t.not(await holderAt(n1), 'n1')
      t.ok((await codesAt(n1)).includes('order-file-unusable'))
    })

    await t.test('a label outside the domains gives a finding on every node', async (t) => {
      await label('shop', 'shop.example.net')
      for (const agent of cluster.agents)
        await eventually(async () => (await codesAt(agent)).includes('name-outside-domains'))
      t.equal(pebble.orders(), 1)
    })

    await t.test('the lease follows the file, and names are ordered by hand', async (t) => {
      writeFileSync(rootOf('n1'), pebble.serverRoot)
      for (const name of ['n2', 'n3']) rmSync(rootOf(name))
      await eventually(async () => (await holderAt(n1)) === 'n1')
      t.match(await runCli(n2, ['certificates', 'order', zone, `a.b.${zone}`]), { code: 0 })
      t.same([pebble.orders(), pebble.issued()], [3, 3])
    })

    await t.test('the next holder ends the order of a dead one', async (t) => {
      for (const name of ['n2', 'n3']) writeFileSync(rootOf(name), pebble.serverRoot)
      const ordered = () =>
        n1.log().filter(({ level, challenge }) => level === 30 && challenge !== undefined).length
      const before = ordered()
      const renewal = runCli(n3, ['certificates', 'renew', zone])
      await until(() => ordered() > before, { within: WITHIN_MS })
      await n1.kill()
      t.match(await renewal, { code: 0 })
      t.same([pebble.accounts(), pebble.orders(), pebble.issued()], [1, 4, 4])
      t.ok([n2, n3].some((agent) => agent.log().some(({ event }) => event === 'order-resumed')))
      await until(
        async () => !(await bind.records()).some(({ name }) => name.startsWith('_acme-challenge')),
        { within: WITHIN_MS },
      )
    })
  },
)
