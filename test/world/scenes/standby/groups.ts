/* A split project whose groups have standbys. No network joins the groups, because the world has none across hosts. */

import t from 'tap'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app, Project } from '../../project.ts'
import { ending, ROUTED } from '../projects/shop.ts'
import { withLedger } from './ledger.ts'

const WITH_DATA = ['db', 'store']

function file(mark: string) {
  const mounting = (volume: string) => ({ network_mode: 'none', volumes: [`${volume}:/data`] })
  const depends_on = {
    migrate: { condition: 'service_completed_successfully' },
    store: { condition: 'service_started' },
  }
  return {
    services: {
      db: app(0, mounting('db')),
      store: app(0, mounting('files')),
      migrate: { ...ending(0, mark), ...mounting('db') },
      web: app(mark, { ...ROUTED, depends_on }),
    },
    volumes: { db: {}, files: {} },
    networks: { default: { ipam: { config: [{ subnet: '10.50.0.0/24' }] } } },
  }
}

t.test('two groups go back with their data, and a holder is drained while a canary waits', async (t) => {
  await withLedger(async ({ servers }) => {
    const [n1] = servers
    const site = new Project(servers, 'site')
    const web = new Project(servers, 'site--web')
    const exec = (service: string, words: string) => n1.must(`projects exec site ${service} -- app ${words}`)
    const release = async (mark: string, flags = ''): Promise<void> => {
      await site.deploy(file(mark), flags)
      for (const service of WITH_DATA) await exec(service, `write /data/note ${mark}`)
    }
    const marks = async () => [
      ...(await Promise.all(WITH_DATA.map((service) => exec(service, 'read /data/note')))),
      (await web.page('web')).mark,
    ]
    await release('first', '--on db=n2 --on store=n1 --copies web=2 --standby-on n3')
    await release('second')
    await n1.must('projects rollback site --with-data --yes')
    if (!t.strictSame(await marks(), ['first', 'first', 'first'], 'all groups go back')) return

    let migrations = 0
    for (const { host } of servers)
      dockerOf(host).onEvent(({ Action, Actor }) => {
        if (Action === 'start' && Actor.Attributes['com.docker.compose.service'] === 'migrate') migrations++
      })
    await release('third', '--canary 10')
    await n1.must('drain n2')
    t.strictSame(
      [
        (await site.detail()).rollout?.step,
        [...site.running(), ...web.running()].filter((each) => each.startsWith('n2')),
      ],
      ['waiting', []],
    )
    await n1.must('projects promote site')
    t.strictSame([await marks(), migrations], [['third', 'third', 'third'], 1])
  })
})
