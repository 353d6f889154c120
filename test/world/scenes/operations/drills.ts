/* Drills under a writer, and with a command or an agent that is killed. */

import t from 'tap'
import type { DrillReport } from '../../../../agent/features/reboot/drill/answers.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { begin, mend, said, shows, systemctl } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { labelled, withSite } from '../routes/site.ts'
import { ROUTED_LEDGER, through } from '../standby/confirming.ts'
import { ON_THE_PAIR, withLedger } from '../standby/ledger.ts'

const routed = (name: string) => labelled(name, [`routers.${name}.rule=Host(\`${name}.test\`)`])

async function untilPossible(server: Server): Promise<void> {
  const look = () => server.api<{ obstacles: string[] }>('drill?node=n2')
  await until(async () => (await look()).obstacles.length === 0, { within: 90_000, why: look })
}

async function cordoned(server: Server): Promise<string> {
  const nodes = await server.api<{ name: string; cordoned: boolean }[]>('nodes')
  return nodes.flatMap(({ name, cordoned }) => (cordoned ? name : [])).join()
}

t.test(
  'a drill moves a standby project, loses no write, and reports the gap that a writer sees',
  async (t) => {
    await withLedger(
      async (ledger) => {
        const [n1, n2] = ledger.servers
        await ledger.deploy(ROUTED_LEDGER, ON_THE_PAIR)
        await ledger.armed()
        await n1.must('leases move lb_leader n2')
        await untilPossible(n1)
        const drill = () => n2.run('drill n2 --for 15s --yes --json')
        const { code, out, err } = await ledger.whileWriting(drill, through(n1))
        t.match([code, err], [0, /gives up: .*lb_leader/])
        const { routes, moved }: DrillReport = JSON.parse(out)
        const gapMs = Math.max(...ledger.rows.slice(1).map(({ atMs }, at) => atMs - ledger.rows[at].atMs))
        t.has(routes, [{ name: 'http://shop.test/', result: 'up' }])
        t.ok(
          routes[0].failures > 0 && Math.abs(routes[0].longestGapMs - gapMs) < 1500,
          `the writer has waited ${gapMs} ms`,
        )
        t.strictSame(moved, [{ name: 'shop', hosts: ['n3'], newHosts: ['n3'], failsBack: false }])
        t.strictSame([await cordoned(n1), (await ledger.armed())[0].name], ['', 'n3'])
        t.strictSame(await ledger.takeLost(), [], safety('no row is lost'))
      },
      ['--traefik'],
    )
  },
)

t.test(
  'a route that needs the drilled host gets no all-clear, and a drill ends without its command',
  async (t) => {
    await withSite(3, async (site) => {
      const [n1, , n3] = site.servers
      await site.deploy({ services: { web: routed('shop') } }, '--copies 3')
      // The world has no networks across hosts, and one with a subnet is local to its group.
      const networks = { default: { ipam: { config: [{ subnet: '10.50.0.0/24' }] } } }
      const services = { web: routed('wiki'), db: app(1, { network_mode: 'none' }) }
      await new Project(site.servers, 'wiki').deploy({ services, networks }, '--on web=n1 --on db=n2')
      await untilPossible(n1)
      const report = await said(n1, 'drill n2 --for 10s --yes')
      for (const words of [
        /not taken out.*project "wiki\/db"/,
        /wiki.test\/ depends on n2/,
        /shop.test\/ up/,
        /exit 1$/,
      ])
        if (!t.match(report, words, 'the report names what depends on the host')) return

      for (const withAgent of [false, true]) {
        await untilPossible(n1)
        const command = n1.host.spawn('constellation drill n2 --for 30m --yes'.split(' '))
        await until(async () => (await cordoned(n3)) === 'n2')
        t.match((await n3.run('status')).out, /^drill +of n2/m)
        for (const process of [command, withAgent ? n1.agent.process : null]) process?.kill('SIGKILL')
        await until(async () => (await cordoned(n3)) === '', {
          within: 40_000,
          why: 'the host returns by itself',
        })
      }
      await untilPossible(n3)
    })
  },
)

t.test('a drill needs consent and a sound cluster, and ends when somebody interferes', async (t) => {
  await withSite(3, async (site) => {
    const [n1, n2, n3] = site.servers
    const put = (path: string, body: object = {}) =>
      n1.ask(path, { method: 'PUT', body: JSON.stringify(body) })
    const drill = (server = n1, flags = '--for 1h') => said(server, `drill n2 --yes ${flags}`)
    const isOut = (server = n1) => until(async () => (await cordoned(server)) === 'n2')
    await site.deploy({ services: { web: routed('shop') } }, '--on n1,n2')
    await untilPossible(n1)
    t.match(await said(n1, 'drill n2'), /quorum.*probes? 1 route.*add --yes.*exit 64$/)
    t.match(await said(n1, 'drill n9'), /no host is called "n9".*exit 1$/)
    t.match(await drill(n1, '--for 2h'), /exit 64$/)
    t.match(await put('/api/v1/drill?node=n2&seconds=NaN'), { text: /seconds must be/ })
    await put('/v1/agent/service/register', { Name: 'sick', Check: { TTL: '1h' } })
    await shows(n1, 'drill n2', /shows 1 finding/)
    t.match(await put('/api/v1/drill?node=n2'), { status: 409, text: /nothing has changed/ })
    await put('/v1/agent/service/deregister/sick')
    await put('/api/v1/reboot?ticket=a&timeout=30&phase=draining')
    t.match(await drill(), /n1 holds the reboot lock.*exit 1$/)
    await put('/api/v1/reboot?ticket=a&timeout=30&phase=returning')

    await untilPossible(n1)
    const passing = drill(n2, '--for 10s')
    await isOut()
    t.match(await said(n1, 'reboot --wait 0s -- true'), /the drill of n2 holds.*exit 75$/)
    t.match(await drill(), /the drill of n2 holds.*exit 1$/)
    await n1.must('snapshot save /root/drill.snap')
    t.match(await passing, /passed: 1 route.*exit 0$/)
    await n1.must('snapshot restore /root/drill.snap')
    if (!t.notMatch(await said(n1, 'status'), / drill of |cordoned/, 'a snapshot brings no drill back'))
      return

    const interferences: readonly (readonly [asked: Server, act: () => Promise<unknown>, ending: RegExp])[] =
      [
        [n1, () => n1.run('uncordon n2'), /n2 is in service.*incomplete: somebody/],
        [n2, () => systemctl(n1, 'stop'), /incomplete: the agent of n1 stops/],
        [n1, () => systemctl(n3, 'stop'), /incomplete: n3 has failed or stopped/],
        [n1, () => systemctl(n2, 'stop'), /incomplete: n2 has failed or stopped/],
        [n1, () => n1.run('drain n2'), /n2 stays cordoned.*incomplete: somebody/],
      ]
    for (const [asked, act, ending] of interferences) {
      await untilPossible(asked)
      const run = drill(asked)
      await isOut(asked)
      await act()
      t.match(await run, RegExp(`${ending.source}.*exit 1$`), `the drill ends with ${ending}`)
      await mend(site.servers)
    }
    t.match(await drill(), /n2 is cordoned.*exit 1$/)
    await n1.must('uncordon n2')

    await untilPossible(n1)
    const cancelled = begin(n1, 'drill n2 --yes --for 1h')
    await isOut(n3)
    cancelled.process.kill('SIGINT')
    t.strictSame([await cancelled.ended(), await cordoned(n1)], [1, ''])
    t.match(cancelled.printed(), /incomplete: it was cancelled/)

    await untilPossible(n1)
    const failing = n1.run('drill n2 --yes --for 10s --json')
    await isOut()
    await site.ask(site.instance('web', n1), 'POST /status/500')
    const { code, out } = await failing
    const routes = [{ result: 'down', baseline: 200, lastFailure: 'status 500' }]
    t.has([code, JSON.parse(out)], [1, { verdict: 'down', routes }], 'a route that stays down fails it')
  })
})
