import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app } from '../../project.ts'
import { ending, type Shop, texts, withShop } from './shop.ts'

const SHOP = {
  services: {
    db: app(1, { volumes: ['./data:/data'], secrets: ['password'], environment: { START_MS: 3000 } }),
    web: app(1, { depends_on: { db: { condition: 'service_healthy' } } }),
    once: { ...ending(0), restart: 'on-failure' },
  },
  secrets: { password: { external: true } },
}

/** The steps that follow an event within a quarter of a minute. */
async function after(shop: Shop, event: () => unknown): Promise<string[]> {
  return texts(await shop.stepsOf(() => Promise.try(event).then(() => sleep(15_000))))
}

function untilCopy(shop: Shop, state: string, text = /(?:)/): Promise<unknown> {
  return shop.until(({ copies: [copy] }) => copy?.state === state && text.test(copy.text), 60_000)
}

t.test('containers come back after a crash, a removal and a reboot without a quorum', async (t) => {
  await withShop(2, async (shop, [n1, n2]) => {
    await n1.must('secrets set password', { input: 'first' })
    shop.server = n2
    await shop.deploy(SHOP, '--on n2')
    const docker = dockerOf(n2.host)
    t.strictSame(await after(shop, () => shop.docker('kill', 'web')), ['start web 1'], 'a crash')
    const remove = () => docker.ask(`DELETE /containers/${shop.instance('web').container.id}?force=true`)
    t.strictSame(await after(shop, remove), ['start web 1'], 'a removal by hand')
    const restart = () => n2.host.must(['systemctl', 'restart', 'constellation'])
    t.strictSame(await after(shop, restart), [], 'a restart of the agent')

    await shop.store('db', '/data/row', 'precious')
    n1.host.powerOff()
    n2.host.powerOff()
    shop.beforeStep = ({ service }) => service === 'web' && t.resolves(shop.page('db'), 'web waits for db')
    t.strictSame(await after(shop, () => n2.host.boot()), ['start db 1', 'start web 1'], 'a reboot')
    t.equal(await shop.load('db', '/run/secrets/password'), 'first')
    t.equal(await shop.load('db', '/data/row'), 'precious', safety('the data stay'))
  })
})

t.test('nothing starts without its data', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    await n1.must('secrets set password', { input: 'first' })
    await shop.deploy(SHOP)
    await shop.store('db', '/data/row', 'precious')
    const path = (await shop.detail()).data[0]?.places[0]?.place ?? ''
    n1.host.files.rename(path, `${path}.away`)
    await shop.docker('kill', 'db')
    await sleep(15_000)
    t.strictSame(shop.running(), ['n1 web 1'], safety('nothing starts without its data'))
    t.throws(() => n1.host.files.find(path, 'stat'), { code: 'ENOENT' }, 'no empty folder takes their place')
    await untilCopy(shop, 'no-data')
    n1.host.files.rename(`${path}.away`, path)
    await shop.until('running')
    t.equal(await shop.load('db', '/data/row'), 'precious')
  })
})

t.test('a folder that is moved just before a start is not created anew', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    await shop.deploy({ services: { db: app(1, { volumes: ['./data:/data'] }) } })
    const path = (await shop.detail()).data[0]?.places[0]?.place ?? ''
    shop.beforeStep = () => {
      shop.beforeStep = () => {}
      n1.host.files.rename(path, `${path}.away`)
    }
    t.strictSame(await after(shop, () => shop.docker('kill', 'db')), ['start db 1'])
    t.strictSame(shop.running(), [], safety('nothing starts on an empty folder'))
  })
})

t.test('a project that the cluster has no record of runs on until its user removes it', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    await n1.must('snapshot save /root/before.tgz')
    await shop.deploy({ services: { web: app(1) } })
    await n1.must('snapshot restore /root/before.tgz')
    t.has(await n1.ask('/api/v1/projects/shop'), { status: 404 })
    t.strictSame(await after(shop, () => shop.docker('kill', 'web')), ['start web 1'])
    await dockerOf(n1.host).ask(`DELETE /containers/${shop.ids()[0]}?force=true`)
    await until(() => !n1.host.files.find('/var/lib/constellation/projects', 'stat').entries.has('shop'))
    t.strictSame(shop.ids(), [])
  })
})

t.test(
  'a service with `restart: no` stays down, unless it asks for a restart when it is unhealthy',
  async (t) => {
    await withShop(1, async (shop, [n1]) => {
      const strict = app(1, { restart: 'no', labels: { 'constellation.restart': 'on-unhealthy' } })
      await shop.deploy({ services: { strict, web: app(1) } })
      await shop.ask('web', 'POST /health/500')
      await untilCopy(shop, 'sick', /^"web" is unhealthy$/)
      await shop.ask('web', 'POST /health/200')
      await shop.ask('strict', 'POST /health/500')
      await untilCopy(shop, 'sick', /^"strict" is unhealthy$/)
      t.strictSame(
        await after(shop, () => shop.docker('kill', 'strict')),
        ['start strict 1'],
        'its label counts',
      )
      await untilCopy(shop, 'ready')
      t.strictSame(await after(shop, () => shop.docker('kill', 'strict')), [], 'its policy counts')
      await untilCopy(shop, 'sick', /^"strict" has ended with exit code 137$/)
      await n1.must('projects start shop')
      t.strictSame(shop.running(), ['n1 strict 1', 'n1 web 1'])
    })
  },
)

t.test('a container that a backup program has stopped stays stopped', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    const web = app(1, { restart: 'no' })
    await shop.deploy({ services: { web } })
    await shop.deploy({ services: { web, db: app(1, { restart: 'unless-stopped' }) } })
    const db = shop.instance('db')
    await shop.docker('kill', 'web')
    await untilCopy(shop, 'sick', /^"web" /)
    t.strictSame(await after(shop, () => shop.docker('stop', db)), ['stop db 2'], 'it is not started again')
    t.match(
      (await shop.detail()).copies,
      [{ text: /^"db" was stopped .*constellation projects start shop/ }],
      'it is named first',
    )

    await n1.host.must(['systemctl', 'stop', 'constellation'])
    // Docker keeps 256 events. On a real host the health checks of other containers replace them all.
    for (let count = 0; count < 256; count++) await dockerOf(n1.host).ask('POST /volumes/create', {})
    const start = () => n1.host.must(['systemctl', 'start', 'constellation'])
    t.strictSame(await after(shop, start), [], 'nor by an agent that restarts')

    await shop.docker('start', db)
    await untilCopy(shop, 'sick', /^"web" /)
    t.strictSame(await after(shop, () => shop.docker('kill', db)), ['start db 2'], 'a crash counts again')
    await after(shop, () => shop.docker('stop', db))
    await n1.must('projects start shop')
    t.strictSame(shop.running(), ['n1 db 2', 'n1 web 1'], 'the printed remedy works')
  })
})

t.test('a copy whose stop fails tries again by itself', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    await shop.deploy({ services: { web: app(1) } })
    const mend = dockerOf(n1.host).fail(/^POST .*\/stop/, 'the device is busy')
    await n1.must('projects stop shop --detach')
    await shop.until(({ copies }) => copies.some(({ text }) => text.includes('the device is busy')))
    mend()
    await shop.until('stopped')
    t.strictSame(shop.ids(), [])
  })
})
