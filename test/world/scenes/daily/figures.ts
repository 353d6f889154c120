/* `projects top` and its findings, against known requests, data and crashes. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { ProjectFigures } from '../../../../agent/features/projects/contract/figures.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { commandsIn, said, shows, systemctl, told } from '../../operator.ts'
import { app, Project } from '../../project.ts'
import { visit } from '../../visitor.ts'
import { labelled, withSite } from '../routes/site.ts'

const MIB = 2 ** 20
/** A deploy tries the route by HTTP and by HTTPS, through the Traefik of its own host. */
const DEPLOY_VISITS = 2
const SHOP = { services: { web: labelled('shop', ['routers.shop.rule=Host(`shop.test`)']) } }

/** Waits until `pick` finds the wanted value in the figures of a project. */
async function figures(
  server: Server,
  name: string,
  pick: (all: ProjectFigures) => unknown,
  wanted: unknown,
): Promise<void> {
  const look = async (): Promise<string> => JSON.stringify(pick(await server.api(`projects/${name}/figures`)))
  await until(async () => (await look()) === JSON.stringify(wanted), {
    within: 90_000,
    why: () => [`the figures of ${name} are ${JSON.stringify(wanted)}`, look()],
  })
}

t.test(
  'requests and errors are counted exactly, across a stopped agent and a restart of Traefik',
  async (t) => {
    await withSite(3, async (site) => {
      const [n1, n2, n3] = site.servers
      const send = async (server: Server, times: number): Promise<void> => {
        for (let count = 0; count < times; count++) await visit(server, 'shop.test/')
      }
      const counts = (requests: number, errors: number) =>
        figures(n1, 'shop', ({ routes }) => routes.map((each) => [each.requests, each.errors]), [
          [requests + DEPLOY_VISITS, errors],
        ])
      await site.deploy(SHOP, '--on n2')
      for (const address of ['host/metrics', 'host:8580/metrics'])
        t.notMatch(await visit(n1, address), /^200/, 'other machines get no metrics')
      await send(n1, 20)
      await send(n2, 10)
      await site.ask('web', 'POST /status/500')
      await send(n1, 7)
      await counts(37, 7)
      t.match((await n1.run('projects top shop')).out, /^ROUTE .*\nhttp:\/\/shop\.test\S* +\d+ /m)

      await systemctl(n1, 'stop')
      await send(n1, 5)
      await systemctl(n1, 'start')
      await site.ask('web', 'POST /status/200')
      await n2.host.must(['docker', 'restart', 'constellation-traefik'])
      await site.untilAnswers({ 'shop.test/': '200 shop' }, [n2])
      // These are more than before the restart, so the counter does not fall.
      await send(n2, 11)
      await counts(54, 12)

      await site.ask('web', 'POST /status/500')
      for (let second = 0; second < 75; second++) await send(n1, 1).then(() => sleep(1000))
      await told(n2, 'project-route-failing', /"shop"/)
      await n1.must('projects stop shop')
      await send(n2, 9)
      await counts(138, 96)

      await n1.must('settings set projects.figures false')
      await shows(n1, 'projects top', /figures are off/)
      await n1.must('settings unset projects.figures')
      await counts(138, 96)
      for (const { host } of [n2, n3]) host.powerOff()
      await figures(n1, 'shop', ({ silentHosts, total }) => [silentHosts, total.requests], [
        ['n2', 'n3'],
        107 + DEPLOY_VISITS,
      ])
      t.pass('without a quorum, the silent hosts are named')
    })
  },
)

t.test('a Traefik without metrics and a wrong URL for them are named, and the remedies work', async (t) => {
  await withSite(2, async (site) => {
    const [n1, n2] = site.servers
    const custom = (text: string) => n2.host.writeFile('/etc/constellation/traefik/custom.yml', text)
    const counts = async (): Promise<void> => {
      await figures(
        n1,
        'shop',
        ({ notes }) => notes.filter((note) => /requests/.test(JSON.stringify(note))),
        [],
      )
      const { total } = await n1.api<ProjectFigures>('projects/shop/figures')
      await site.untilAnswers({ 'shop.test/': '200 shop' }, [n2])
      await figures(n1, 'shop', (all) => Number(all.total.requests) > Number(total.requests), true)
    }
    await site.deploy(SHOP, '--on n1')
    custom('metrics: null')
    await n2.must('traefik update --force')
    const [remedy] = commandsIn(await shows(n1, 'projects top', /on n2: .*404.*traefik update/))
    custom('')
    t.match(await said(n2, remedy), /Replaced the container.* exit 0$/)
    await counts()

    const readFrom = async (path: string): Promise<void> => {
      await n2.must('config merge -', {
        input: `projects: { traefik_metrics: "http://127.0.0.1:8580/${path}" }`,
      })
      await systemctl(n2, 'restart')
    }
    await readFrom('ping')
    await shows(n1, 'projects top', /on n2: .*ping: the answer has no metrics.*set projects.traefik_metrics/)
    await readFrom('metrics')
    await counts()
  })
})

t.test('data are measured, and a restart loop and a filling disk are findings', async (t) => {
  await withSite(2, async ({ servers }) => {
    const [n1, n2] = servers
    const [work, pooled] = [new Project(servers, 'work'), new Project(servers, 'pooled')]
    const volumes = { kept: {} }
    await pooled.deploy(
      { services: { db: app(1, { volumes: ['kept:/volume'] }) }, volumes },
      '--on n1 --standby --takeover manual',
    )
    await figures(
      n1,
      'pooled',
      ({ data }) => data.map(({ node, dataBytes }) => [node, Number(dataBytes) > 0]),
      [
        ['n1', true],
        ['n2', true],
      ],
    )
    await n1.must('projects remove pooled --volumes --yes')

    const writer = app(1, { volumes: ['kept:/volume', './files:/folder'] })
    await work.deploy({ services: { shaky: app(1), writer }, volumes }, '--on n2')
    for (const folder of ['/volume', '/folder'])
      await work.store('writer', `${folder}/file`, 'x'.repeat(2 * MIB))
    await figures(
      n1,
      'work',
      ({ data }) => data.map(({ dataBytes }) => Math.round(Number(dataBytes) / MIB)),
      [2, 2],
    )

    for (let crashes = 0; crashes < 3; crashes++)
      await work.ask('shaky', 'POST /exit/1').then(() => sleep(20_000))
    await told(n1, 'project-restart-loop', /"shaky"/)
    await figures(n1, 'work', ({ services }) => services.map(({ restarts }) => restarts), [3, 0])

    n2.host.fillDisk(20 * MIB)
    await work.store('writer', '/folder/more', 'x'.repeat(15 * MIB))
    t.match(await told(n1, 'project-disk-filling'), { seen: /"work"/ })
  })
})
