/* Edits of a mounted folder of configuration, which are deployed from a machine that runs no projects. */

import { appendFileSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { Server, whole } from '../../cluster.ts'
import type { Program } from '../../kernel/process.ts'
import { said } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app } from '../../project.ts'
import { withShop } from '../projects/shop.ts'

const DATA_DIR = '/var/lib/constellation-projects'
const SETTING = '/etc/app/app.ini'
const COMPOSE = {
  services: {
    web: { image: 'reader', command: ['reader'], volumes: ['./conf:/etc/app', './data:/data'] },
    other: app(1, { volumes: ['./data:/data'] }),
  },
}

/** Reads its setting only at its start. With `saves` it rewrites the file when it stops, and with `slow` it never becomes healthy. */
const reader: Program = async (_, process) => {
  const setting = readFileSync(SETTING, 'utf8')
  appendFileSync('/data/starts', ` ${setting}`)
  if (setting === 'saves') process.handlers.on('SIGTERM', () => writeFileSync(SETTING, 'saved'))
  return setting === 'broken'
    ? 1
    : APPLICATION.programs['/bin/app']([setting === 'slow' ? 'idle' : 'serve'], process)
}

t.test('edits of configuration arrive, and overwrite no edit of the live folder', async (t) => {
  await withShop(1, async (shop, [n1], world) => {
    const desk = new Server(world, 'desk')
    await desk.must(`join ${/cstjoin\S+/.exec(await n1.must('invite'))}`)
    await whole([n1, desk])
    registryOf(world).push('reader', {
      ...APPLICATION,
      programs: { ...APPLICATION.programs, '/bin/reader': reader },
    })
    shop.server = desk
    const live = (path: string): string => n1.host.readFile(`${DATA_DIR}/shop/${path}`)
    const lastStart = () => live('data/starts').split(' ').at(-1)
    const deploy = (setting: string, flags = ''): Promise<string> => {
      shop.write(COMPOSE, { 'conf/app.ini': setting })
      return said(desk, `deploy ${shop.folder} --healthy-within 20s${flags}`)
    }
    const kept = (name: string): Promise<string[]> =>
      n1.host.call(async () =>
        globSync(`${DATA_DIR}/.edits/shop/*/replaced/conf/${name}`).map((path) => readFileSync(path, 'utf8')),
      )

    shop.write(COMPOSE, { 'conf/old.ini': 'old' })
    t.match(await deploy('one'), /added: .\/conf\/app.ini, .\/conf\/old.ini.*exit 0$/)
    t.match(await deploy('one'), /Nothing has changed.*exit 0$/)
    const other = shop.instance('other').container.process

    await desk.host.must(['rm', `${shop.folder}/conf/old.ini`])
    shop.write(COMPOSE, { 'data/starts': 'of the laptop' })
    t.match(
      await deploy('two'),
      /changed: .\/conf\/app.ini deleted: .\/conf\/old.ini.*"data".*not compared.*was down for.*exit 0$/,
    )
    t.strictSame(
      [live('data/starts'), await kept('old.ini')],
      [' one two', ['old']],
      'a service reads its new file',
    )
    t.throws(() => live('conf/old.ini'))

    t.match(await deploy('broken'), /exit 1$/)
    if (
      !t.strictSame([live('conf/app.ini'), lastStart()], ['two', 'two'], 'a broken file keeps nothing down')
    )
      return
    await desk.must('projects rollback shop 1')
    t.strictSame([lastStart(), live('conf/old.ini')], ['one', 'old'])

    await deploy('saves', ' --detach')
    await until(() => live('conf/app.ini') === 'saves')
    n1.agent.process?.kill('SIGKILL')
    await shop.until(({ summary }) => summary.version === 5)
    t.equal(lastStart(), 'saves', 'the deploy goes on after SIGKILL')

    t.match(
      await deploy('three'),
      /has another .\/conf\/app.ini than the plan expected.*version 5 runs again/,
      'a service stops before its files are compared',
    )
    if (!t.equal(live('conf/app.ini'), 'saved', safety('a write after the plan is not overwritten'))) return
    await desk.must(String(/(?<=constellation )deploy [^:]*--overwrite \S+/.exec(await deploy('three'))))
    t.strictSame([lastStart(), (await kept('app.ini')).includes('saved')], ['three', true])
    t.ok(shop.instance('other').container.process === other, 'a service without the folder has run on')

    await deploy('slow', ' --detach')
    await until(() => live('conf/app.ini') === 'slow')
    await desk.must('projects stop shop')
    t.equal(live('conf/app.ini'), 'three', 'a stop during the deploy takes its edit back')
    await desk.must('projects start shop')

    n1.host.writeFile(`${DATA_DIR}/shop/compose.yaml`, desk.host.readFile(`${shop.folder}/compose.yaml`))
    n1.host.writeFile(`${DATA_DIR}/shop/conf/app.ini`, 'direct')
    t.match(await said(n1, `deploy ${DATA_DIR}/shop`), /is the live folder on n1.*nothing to deploy.*exit 0$/)
    await desk.must('projects remove shop --volumes --yes')
    t.strictSame(await kept('app.ini'), [])
  })
})
