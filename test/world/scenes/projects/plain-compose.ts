import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { APP } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app } from '../../project.ts'
import { ending, type Shop, texts, withShop } from './shop.ts'

const file = (web: object = {}, restart = 'always') => ({
  services: {
    db: app(1, { restart, volumes: ['store:/store'] }),
    web: app(1, { restart, depends_on: ['db'], ...web }),
  },
  volumes: { store: {} },
})

async function plainUp({ server: { host }, folder }: Shop): Promise<void> {
  await dockerOf(host).ask(`POST /images/create?fromImage=${APP}`)
  await host.must(['docker-compose', 'up', '-d'], { cwd: folder })
}

function stateOf(shop: Shop): object[] {
  return shop.instances().map(({ container: { id, name, isUp, hostConfig } }) => ({
    ...{ id, name, isUp },
    policy: hostConfig.RestartPolicy?.Name,
  }))
}

t.test('a deploy takes over from plain Compose, and gives its containers back if it fails', async (t) => {
  await withShop(2, async (shop, [n1, n2]) => {
    shop.write(file())
    await plainUp(shop)
    await until(() => shop.page('db'))
    await shop.store('db', '/store/row', 'precious')
    const before = stateOf(shop)

    const failing = await shop.stepsOf(async () =>
      t.match(await shop.tryDeploy(file(ending(3), 'no')), { code: 1 }),
    )
    t.ok(texts(failing).includes('start db 1'))
    t.strictSame(stateOf(shop), before, 'after a failure all runs as before')

    const mend = dockerOf(n2.host).fail(/^POST .*\/start/, 'no room')
    const elsewhere = await shop.stepsOf(async () =>
      t.match(await shop.tryDeploy(file(), '--on n1,n2'), { code: 1 }),
    )
    t.ok(texts(elsewhere).includes('start web 2'))
    t.strictSame(stateOf(shop), before, 'also if another host has failed')
    mend()

    await shop.deploy(file(), '--on n1,n2')
    await until(() => shop.ids().length === 4, { why: 'the plain containers are removed' })
    t.strictSame(shop.running(), ['n1 db 3', 'n1 web 3', 'n2 db 3', 'n2 web 3'])
    t.equal(shop.instance('db', n1).container.name, 'shop-db-1')
    t.equal(await shop.load(shop.instance('db', n1), '/store/row'), 'precious', safety('it keeps its data'))
  })
})

t.test('plain Compose does not stay on the data of a deployed project', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    const isAlone = () => shop.running().join() === 'n1 db 1,n1 web 1' && shop.ids().length === 2
    await shop.deploy(file())
    await shop.store('db', '/store/row', 'live')
    await n1.host.must(['systemctl', 'stop', 'constellation'])
    await plainUp(shop)
    t.equal(await until(() => shop.load('db', '/store/row')), 'live')
    // Compose starts a container only once its dependencies are healthy, which may be in the middle of the repair.
    await shop.docker('kill', 'db')
    const rivals: string[][] = []
    shop.beforeStep = ({ text }) =>
      text === 'start db 1' &&
      rivals.push(shop.instances().flatMap(({ service, version }) => (version === 'plain' ? service : [])))
    await n1.host.must(['systemctl', 'start', 'constellation'])
    await until(isAlone, { within: 60_000, why: () => shop.running() })
    t.strictSame(rivals, [[]], safety('Compose has nothing left to start on the same data'))

    await shop.until('running')
    await dockerOf(n1.host).run('rival', {
      Image: APP,
      Labels: {
        'com.docker.compose.project': 'shop',
        'com.docker.compose.service': 'db',
        'com.docker.compose.oneoff': 'False',
      },
      HostConfig: { Binds: ['shop_store:/store'], NetworkMode: 'none' },
    })
    await t.resolves(until(isAlone), 'a second writer is removed')
  })
})
