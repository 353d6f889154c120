/* Drills under a writer, and with a command or an agent that is killed. */

import t from 'tap'
import type { DrillReport } from '../../../../agent/features/reboot/drill/answers.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { said } from '../../operator.ts'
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
