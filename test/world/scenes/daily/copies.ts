/* Projects with copies on two hosts. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import { said, shows } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app } from '../../project.ts'
import { ending, ROUTED, withShop } from '../projects/shop.ts'

/** `migrate` changes what all copies share, and `fill` writes to the volume of its copy. */
function fileOf(release: number | 'bad') {
  const after = (name: string) => ({
    depends_on: { [name]: { condition: 'service_completed_successfully' } },
  })
  const noted = (name: string, labels: object = {}) => ({ labels: { ...labels, note: `${name} ${release}` } })
  const services = {
    migrate: { ...ending(release === 'bad' ? 1 : 0), ...noted('migrate') },
    fill: { ...ending(0), ...noted('fill'), ...after('migrate'), volumes: ['assets:/assets'] },
    web: app(release, {
      ...ROUTED,
      ...noted('web', ROUTED.labels),
      ...after('fill'),
      volumes: ['assets:/assets:ro'],
    }),
  }
  return { services, volumes: { assets: {} }, 'x-constellation': { disposable: ['assets'] } }
}

t.test('a migration runs once for a version, and a job that fills a volume runs for each copy', async (t) => {
  await withShop(2, async (shop, servers) => {
    let notes: string[] = []
    for (const { host } of servers)
      dockerOf(host).onEvent(({ Action, Actor: { Attributes } }) => {
        if (Action === 'start' && Attributes.note) notes.push(Attributes.note)
      })
    const startsOf = async (words: string): Promise<string[]> => {
      notes = []
      const { code } = await shop.server.run(words)
      return code === 0 ? notes : [...notes, `exit ${code}`]
    }
    const deploy = (release: number | 'bad', flags: string): Promise<string[]> => {
      shop.write(fileOf(release))
      return startsOf(`deploy ${shop.folder} ${flags}`)
    }
    const onBoth = (release: number) =>
      ['migrate', 'fill', 'web', 'fill', 'web'].map((name) => `${name} ${release}`)

    t.strictSame(await deploy(1, '--on n1'), ['migrate 1', 'fill 1', 'web 1'])
    if (
      !t.strictSame(
        await deploy(1, '--on n1,n2 --copies 2'),
        ['fill 1', 'web 1'],
        'a later copy only fills its volume',
      )
    )
      return
    t.strictSame(await deploy(2, '--canary 10'), onBoth(2), 'one migration comes before the canaries')
    t.strictSame(await startsOf('projects promote shop'), [], 'the promotion repeats nothing')
    t.strictSame(
      await deploy('bad', '--canary 10'),
      ['migrate bad', 'exit 1'],
      'a failed migration starts no canary',
    )
    t.strictSame(await deploy(4, '--canary 10'), onBoth(4))
    t.strictSame(
      await startsOf('projects rollback shop'),
      ['fill 2', 'fill 2'],
      'a rollback fills the volumes again',
    )
    t.strictSame(await deploy(5, '--keep-old'), onBoth(5))
  })
})

t.test('a busy copy gets a second one on another host', async (t) => {
  await withShop(2, async (shop) => {
    await shop.deploy({ services: { web: app(1) } }, '--copies 1..2 --cpu 50')
    const { container } = shop.instance('web')
    await sleep(60_000)
    container.load = 1
    await sleep(30_000)
    t.strictSame(shop.running(), ['n1 web 1'], 'the load must last')
    await shop.until(({ summary }) => summary.ready === 2)
    t.strictSame([shop.running(), container.isUp], [['n1 web 1', 'n2 web 1'], true])
  })
})

t.test('`--on all` adopts a host with another password only when told, and with its data', async (t) => {
  await withShop(2, async (shop, servers) => {
    const [n1, n2] = servers
    const db = app(1, { env_file: '.env', volumes: ['/srv/own:/own', '/srv/empty:/empty'] })
    for (const server of [n2, n1]) {
      shop.server = server
      shop.write({ services: { db } }, { '.env': `DB_PASSWORD=secret-of-${server.name}` })
      server.host.writeFile('/srv/own/owner', server.name)
      await server.host.must(['sh', '-ec', 'docker pull --quiet app:1; docker-compose up -d'], {
        cwd: shop.folder,
      })
    }
    const first = await said(n1, `deploy ${shop.folder} --on all`)
    if (
      !t.match(
        first,
        /Not done: .*not on every host yet: n2: .*DB_PASSWORD.*exit 75$/,
        'n2 waits for the user',
      )
    )
      return
    t.notMatch(first, /secret-of|Done/)
    await shows(n1, 'status', /"shop" could not start on n2/)
    t.notMatch(await n1.must(`deploy ${shop.folder} --adopt n2`), /on every host yet/)
    t.strictSame(
      [shop.running(), await shop.load(shop.instance('db', n2), '/own/owner')],
      [['n1 db 1', 'n2 db 1'], 'n2'],
    )
  })
})

t.test('a plan that changes nothing stays valid while a further host starts its copy', async (t) => {
  await withShop(2, async (shop, [n1]) => {
    const db = app(1, { volumes: ['data:/data'], environment: { START_MS: 20_000 } })
    await n1.must('cordon n2')
    await shop.deploy({ services: { db }, volumes: { data: {} } }, '--on all')
    await n1.must('uncordon n2')
    await until(() => shop.running().includes('n2 db 1'))
    const plan = async () => JSON.parse(await n1.must(`deploy ${shop.folder} --dry-run --json`)).plan
    const early = await plan()
    await shop.until(({ summary }) => summary.ready === 2)
    const late = await plan()
    t.same([early.changesNothing, late.changesNothing], [true, true])
    t.same(early.confirmation, late.confirmation)
  })
})
