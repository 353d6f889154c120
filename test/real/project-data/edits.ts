import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { readOrEmpty } from '../../../runtime/read.ts'
import { write } from '../../providers/projects/spec/sources.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { Host } from '../rehearsal/host.ts'

/** `web` reads its file only at its start. With the setting `saves`, it rewrites the file when it stops. */
const COMPOSE = `services:
  web:
    image: localhost/bb:1
    command: [sh, -ec, 'read s </etc/app/app.ini; echo $$s >>/data/starts; [ $$s != broken ]; trap "[ $$s != saves ] || echo saved >/etc/app/app.ini; exit" TERM; sleep 9999 & wait']
    network_mode: none
    healthcheck: { test: [CMD, sh, -c, 'read s </etc/app/app.ini; [ $$s != interrupted ]'], interval: 1s, retries: 60 }
    volumes: [./conf:/etc/app, ./data:/data]
  other:
    image: localhost/bb:1
    command: [sh, -c, 'echo started >>/data/other; sleep 9999']
    stop_signal: SIGKILL
    network_mode: none
    volumes: [./data:/data]
`
const within = 120_000

t.setTimeout(600_000)

void t.test(
  'edits of configuration arrive from a machine that runs no projects',
  { timeout: 590_000 },
  async (t) => {
    const [engine, cluster] = [new RealEngine('docker'), await Cluster.create(t)]
    t.teardown(() => engine.close())
    const dataDir = join(engine.folder, 'projects')
    const withDocker = {
      CONSTELLATION_PROJECTS_DATA_DIR: dataDir,
      CONSTELLATION_PROVIDERS_DOCKER: 'true',
      CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
      CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
    }
    await cluster.addFounders(['n1', 'n2'], (name) => ({
      env: {
        CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
        ...(name === 'n1' && withDocker),
      },
    }))
    await Promise.all([cluster.start(), engine.start().then(() => engine.load())])
    const desk = new Host(cluster.agent('n2'), '')
    await until(
      async () => (await desk.agent.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length > 0,
      { within },
    )
    const folder = write(join(engine.folder, 'shop'), { 'compose.yaml': COMPOSE, 'conf/old.ini': 'old' })
    const live = (path: string): string => readOrEmpty(join(dataDir, 'shop', path)).trim()
    const lastStart = () => live('data/starts').split('\n').at(-1)
    const deploy = (setting: string, flags = '') =>
      desk.attempt(`deploy ${write(folder, { 'conf/app.ini': `${setting}\n` })} --healthy-within 20s${flags}`)
    const kept = (name: string): string[] =>
      globSync(`${dataDir}/.edits/shop/*/replaced/conf/${name}`).map(readOrEmpty)

    t.match(await deploy('one'), { code: 0, out: /added: .\/conf\/app.ini, .\/conf\/old.ini/ })
    t.match(await deploy('one'), { code: 0, out: /Nothing has changed/ })

    rmSync(join(folder, 'conf/old.ini'))
    write(folder, { 'data/starts': 'of the laptop' })
    t.match(await deploy('two'), {
      code: 0,
      out: /changed: .\/conf\/app.ini\n +deleted: .\/conf\/old.ini.*"data".*not compared.*was down for/s,
    })
    t.same([live('data/starts'), live('conf/old.ini'), kept('old.ini')], ['one\ntwo', '', ['old']])

    t.match(await deploy('broken'), { code: 1 })
    t.same([live('conf/app.ini'), lastStart()], ['two', 'two'], safety('a broken file keeps nothing down'))
    await desk.run('projects rollback shop 1')
    t.same([lastStart(), live('conf/old.ini')], ['one', 'old'])

    t.match(await deploy('saves', ' --detach'), { code: 0 })
    await until(() => live('conf/app.ini') === 'saves', { within })
    await cluster.agent('n1').kill()
    cluster.agent('n1').start()
    const summary = async () => (await desk.agent.json<ProjectDetail>('/api/v1/projects/shop')).summary
    await until(async () => (await summary()).version === 5, { within, why: summary })
    t.equal(lastStart(), 'saves', 'the deploy goes on after SIGKILL')

    const late = await deploy('three')
    t.match(late.out + late.err, /has another .\/conf\/app.ini than the plan expected.*version 5 runs again/s)
    t.equal(live('conf/app.ini'), 'saved', safety('a write after the plan is not overwritten'))
    const { err } = await deploy('three')
    await desk.run(/(?<=constellation )deploy .*--overwrite .*/.exec(err)?.[0] ?? err)
    t.same([lastStart(), kept('app.ini').includes('saved\n')], ['three', true])
    t.equal(live('data/other'), 'started', 'a service without the folder has run on')

    await deploy('interrupted', ' --detach')
    await until(() => live('conf/app.ini') === 'interrupted', { within })
    await desk.run('projects stop shop')
    t.equal(live('conf/app.ini'), 'three', 'a stop during the deploy takes its edit back')
    await desk.run('projects start shop')

    write(join(dataDir, 'shop'), { 'compose.yaml': COMPOSE, 'conf/app.ini': 'direct\n' })
    t.match(await desk.run(`deploy ${dataDir}/shop`), /is the live folder on n1.*nothing to deploy/s)
    await desk.run('projects remove shop --volumes --yes')
    t.same(kept('app.ini'), [])
  },
)
