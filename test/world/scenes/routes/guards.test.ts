// @long
/* A route with a login never answers without it, whatever brings an earlier version back (ADR 90). */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { APP } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app, Project } from '../../project.ts'
import { whileVisiting } from '../../visitor.ts'
import { DOOR, labelled, printed, userWith, withSite } from './site.ts'

const CLOSED = safety('no visitor gets in without the login')
const RARELY = { everyMs: 1000 }

t.test('a crash on probation goes back to the version before a login, and keeps the login', async (t) => {
  await withSite(2, async (site) => {
    const [n1] = site.servers
    const file = { services: { web: app('shop', { ports: ['8082:80'] }) } }
    await site.setLogin('pw', 'sesame')
    await site.deploy(file, '--on n1 --domain shop.test --no-unpublish')
    t.equal(await site.answers('host:8082/', [n1]), '200 shop')
    t.match(await site.deploy(file, '--middleware pw --unpublish'), /^Done/m)
    const { pages } = await whileVisiting(site.servers, ['shop.test/', 'host:8082/'], async () => {
      await site.ask('web', 'POST /exit/3')
      await until(async () => /version 1 runs again/.test(await n1.must('projects shop')), { within: 60_000 })
      await site.untilAnswers({ 'ann:sesame@shop.test/': '200 shop' })
      t.match(printed(await site.deployUnconfirmed(file)), /^(Done|Nothing)/m)
    })
    t.strictSame(pages, [], CLOSED)
    t.equal(await site.answers('ann:wrong@shop.test/'), '401')

    t.match(printed(await site.deployUnconfirmed(file, '--no-middleware --no-unpublish')), /^Done/m)
    t.equal(await site.answers('shop.test/'), '200 shop', 'a typed flag takes the login away')
    t.equal(await site.answers('host:8082/', [n1]), '200 shop')
  })
})

t.test('a rollback by hand removes the service that has guarded a path, and closes that path', async (t) => {
  await withSite(3, async (site) => {
    const [n1, ...others] = site.servers
    await n1.must('settings set providers.traefik.domain example.test')
    await n1.must('settings set providers.traefik.grace 2s')
    const db = labelled('desk', [
      'routers.desk.rule=Host(`desk.test`)',
      'services.desk.loadbalancer.server.port=80',
    ])
    const guard = labelled('desk', [
      'routers.desk-admin.rule=Host(`desk.test`) && PathPrefix(`/admin`)',
      'routers.desk-admin.service=desk',
      'routers.desk-admin.middlewares=desk-office',
      'middlewares.desk-office.ipallowlist.sourcerange=192.0.2.0/24',
    ])
    await site.deploy({ services: { db } }, '--on n1')
    await site.deploy({ services: { db, guard } })
    t.equal(await site.answers('desk.test/admin'), '403')
    const paths = ['desk.test/admin', 'desk.n1.example.test/admin']
    const divided = {
      'desk.test/': '200 desk',
      'desk.n1.example.test/': '200 desk',
      'desk.test/admin': '503',
    }
    const unasked = printed(await n1.run('projects rollback shop'))
    if (!t.match(unasked, /after this rollback, .* stays closed/, 'the rollback asks first')) return
    const rollback = await whileVisiting(site.servers, paths, async () => {
      const said = printed(await n1.run('projects rollback shop --yes'))
      t.match(said, /is closed: desk.test\/admin keeps the middleware "desk-office"/)
      await sleep(5000)
    })
    t.strictSame(rollback.pages, [], CLOSED)
    await site.untilAnswers(divided)
    t.match(printed(await n1.run('doctor')), /route-closed.*--no-middleware/s)

    const restarts = async (): Promise<void> => {
      await n1.host.must(['systemctl', 'restart', 'constellation'])
      await site.untilAnswers(divided)
      const boots = site.servers.map(({ host }) => host.powerOff())
      boots.shift()?.()
      await site.untilAnswers({ 'desk.test/': '200 desk' }, [n1])
      for (const boot of boots) boot()
      await site.untilAnswers({ 'desk.test/': '200 desk' }, others)
      await site.until(({ summary }) => summary.ready === 1)
      const said = printed(await site.deployUnconfirmed({ services: { db } }))
      t.match(
        said,
        /desk.test\/admin loses the middleware "desk-office".*--yes/s,
        'a deploy without the guard asks first',
      )
    }
    const { pages } = await whileVisiting(site.servers, paths, restarts, RARELY)
    t.strictSame(pages, [], safety('nor after restarts, with or without a quorum'))
    t.match(await site.deploy({ services: { db } }), /^Done/m)
    await site.untilAnswers({ 'desk.test/admin': '200 desk' })
  })
})

t.test('a host returns with a copy from before the login', async (t) => {
  await withSite(3, async (site, { network }) => {
    const [n1, n2, n3] = site.servers
    const file = { services: { web: app('shop') } }
    await site.setLogin('pw', 'sesame')
    await site.deploy(file, '--on n1,n3 --copies 2 --domain shop.test=web:80')
    network.cut([n3.host])
    const deploy = await site.tryDeploy(file, '--middleware pw')
    t.equal(deploy.code, 75)
    t.match(printed(deploy), /n3.*its own Traefik may serve shop.test without the new middlewares/)
    t.equal(await site.answers('shop.test/', [n1, n2]), '401')
    await n1.run('projects stop shop')
    t.strictSame(site.running(), ['n3 web 1'])
    const returning = async (): Promise<void> => {
      network.heal()
      await until(() => site.running().length === 0, { within: 120_000 })
    }
    const { pages } = await whileVisiting([n1, n2], ['shop.test/'], returning, { everyMs: 100 })
    t.strictSame(pages, [], CLOSED)
    await n1.must('projects start shop')
    await site.untilAnswers({ 'shop.test/': '401', 'ann:sesame@shop.test/': '200 shop' })
  })
})

t.test('a rollback brings back no leaked password, no wider address list and no former login', async (t) => {
  await withSite(2, async (site, world) => {
    const [n1] = site.servers
    registryOf(world).push('door:1', DOOR)
    const fileOf = (password: string, range: string, login: string, more: object = {}) => ({
      services: {
        web: labelled('safe', [
          ...['pw', 'lan', 'door'].flatMap((name) => [
            `routers.${name}.rule=Host(\`${name}.test\`)`,
            `routers.${name}.middlewares=safe-${name}`,
          ]),
          `middlewares.safe-pw.basicauth.users=${userWith(password)}`,
          'middlewares.safe-pw.basicauth.realm=$$afe',
          `middlewares.safe-lan.ipallowlist.sourcerange=${range}`,
          `middlewares.safe-door.forwardauth.address=http://${login}/`,
        ]),
        door: { image: 'door:1', expose: [3000, 4000] },
        ...more,
      },
    })
    const first = fileOf('leaked', '0.0.0.0/0', 'door:3000')
    const formerWays = ['ann:leaked@pw.test/', 'lan.test/', 'ann:door3000@door.test/']
    const later = {
      'ann:changed@pw.test/': '200 safe',
      'ann:door4000@door.test/': '200 safe',
      'lan.test/': '403',
    }
    await site.deploy(first, '--on n1')
    await site.untilAnswers(Object.fromEntries(formerWays.map((address) => [address, '200 safe'])))
    const change = await whileVisiting(site.servers, ['ann:leaked@pw.test/'], () =>
      site.deploy(fileOf('changed', '192.0.2.0/24', 'door:4000')),
    )
    t.strictSame(change.answers, ['200 safe', '401'], 'a new password closes no request')
    await site.untilAnswers(later)

    const rollback = await whileVisiting(site.servers, formerWays, async () =>
      t.match(await n1.must('projects rollback shop'), /"safe-pw" stays in force/),
    )
    t.strictSame(rollback.pages, [], CLOSED)
    const afterwards = async (): Promise<void> => {
      await site.untilAnswers(later)
      await n1.host.must(['systemctl', 'restart', 'constellation'])
      await site.until(({ summary }) => summary.ready === 1)
      await site.untilAnswers(later)
      t.match(printed(await n1.run('doctor')), /project-guard-kept/)
      t.match(printed(await site.deployUnconfirmed(first)), /"safe-pw" gets back the definition.*--yes/s)
      const broken = app('', { command: ['app', 'exit', '1'] })
      const failure = await site.deployUnconfirmed(
        fileOf('changed', '192.0.2.0/24', 'broken:3000', { broken }),
      )
      t.match(printed(failure), /"safe-door".* stays in force/)
      await site.untilAnswers({ 'ann:door4000@door.test/': '503', 'ann:changed@pw.test/': '200 safe' })
      t.match(
        printed(await n1.run('doctor')),
        /"safe-door", as a later deploy has defined it, calls "broken"/,
      )
    }
    t.strictSame((await whileVisiting(site.servers, formerWays, afterwards, RARELY)).pages, [], CLOSED)
    t.match(await site.deploy(first), /^Done/m)
    await site.untilAnswers({ 'ann:leaked@pw.test/': '200 safe' })
  })
})

t.test('a guarded router that Traefik drops closes its path, and no other guard stands in', async (t) => {
  await withSite(1, async (site) => {
    const [n1] = site.servers
    const routers = (name: string, guard: string, rule = '/admin') => [
      `routers.${name}.rule=Host(\`${name}.test\`)`,
      `routers.${name}-admin.rule=Host(\`${name}.test\`) && Path(\`${rule}\`)`,
      `routers.${name}-admin.middlewares=${guard}`,
    ]
    const list = (name: string, range: string) => `middlewares.${name}.ipallowlist.sourcerange=${range}`
    const [OFFICE, ALL] = ['192.0.2.0/24', '0.0.0.0/0']
    const deploy = (name: string, labels: readonly string[]) =>
      new Project(site.servers, name).tryDeploy({ services: { web: labelled(name, labels) } })
    await deploy('payroll', [...routers('payroll', 'staff'), list('staff', OFFICE)])
    const slip = labelled('slip', [...routers('slip', 'slip', 'admin'), list('slip', OFFICE)])
    const door = labelled('door', [
      ...routers('door', 'door'),
      'routers.door-admin.entrypoints=wbe',
      list('door', OFFICE),
    ])
    await dockerOf(n1.host).ask(`POST /images/create?fromImage=${APP}`)
    site.write({ services: { slip, door } })
    await n1.host.must(['docker-compose', 'up', '-d'], { cwd: site.folder })
    await site.untilAnswers({ 'slip.test/': '200 slip', 'door.test/': '200 door' })
    t.equal(await site.answers('slip.test/admin'), '503', safety('a refused rule closes its path'))
    t.equal(await site.answers('door.test/admin'), '503', safety('a wrong entry point closes its path'))

    await deploy('open', [...routers('open', 'staff'), list('staff', ALL)])
    await deploy('third', routers('third', 'staff'))
    await n1.must('settings set providers.traefik.grace 2s')
    await n1.must('projects remove payroll --yes')
    await sleep(10_000)
    t.equal(
      await site.answers('third.test/admin'),
      '503',
      safety('an ambiguous name does not get the guard that remains'),
    )

    await deploy('third', [...routers('third', 'staff').slice(0, 1)])
    await deploy('heir', ['routers.third-admin.rule=Host(`heir.test`)'])
    t.match(
      printed(await n1.run('projects rollback third 1 --yes --detach')),
      /now has one of that name/,
      "a rollback takes no other project's router",
    )
  })
})
