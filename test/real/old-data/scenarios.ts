/* Two agents with an engine each, and a user who writes into old data, and removes projects whose pools have the user's own files. */

import { exec } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import type { DataAccount } from '../../../agent/features/projects/account/answers.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { shareMounts } from '../pools/site.ts'
import { Host } from '../rehearsal/host.ts'
import { projectHostEnv } from '../upgrade/stored/features.ts'

const PATIENCE = { within: 120_000 }
const SLEEPER = {
  image: 'localhost/bb:1',
  command: ['sleep', '9999'],
  stop_signal: 'SIGKILL',
  network_mode: 'none',
}

t.setTimeout(900_000)
t.test('the old data of projects', { timeout: 890_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const engineOf = () => new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])
  const engines = { n1: engineOf(), n2: engineOf() }
  const home = join(engines.n1.folder, 'home')
  mkdirSync(home, { recursive: true })
  for (const [node, engine] of Object.entries(engines)) {
    t.teardown(() => engine.close())
    await shareMounts(engine)
    const env = projectHostEnv(engine, join(cluster.folder, `${node}.sock`))
    await cluster.add(node, { env, bootstrapExpect: node === 'n1' ? 1 : null })
  }
  await Promise.all(Object.values(engines).map((engine) => engine.start().then(() => engine.load())))
  await cluster.start()
  const n1 = cluster.agent('n1')
  await until(
    async () => (await n1.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 2,
    PATIENCE,
  )

  const sh = async (script: string, node: keyof typeof engines = 'n1'): Promise<string> => {
    const env = { ...process.env, DOCKER_HOST: `unix://${engines[node].socket}` }
    return (await promisify(exec)(`set -e; ${script}`, { cwd: home, env })).stdout.trim()
  }
  const inside = (project: string, script: string, node: keyof typeof engines = 'n1') =>
    sh(`docker exec $(docker ps -qf label=constellation.project=${project}) busybox sh -ec '${script}'`, node)
  const run = async (line: string, expected = 0): Promise<string> => {
    const { code, out, err } = await new Host(n1, '').attempt(line.replaceAll('~', home))
    t.comment(`${line}\n${out}${err}`)
    if (code !== expected) throw new Error(`${line} has ended with ${code}: ${out}${err}`)
    return out + err
  }
  const compose = (folder: string, ...volumes: readonly string[]): void => {
    const file = { services: { app: { ...SLEEPER, volumes } }, volumes: { db: {} } }
    mkdirSync(join(home, folder), { recursive: true })
    writeFileSync(join(home, folder, 'compose.yaml'), JSON.stringify(file))
  }
  const placesOf = async (project: string): Promise<DataAccount['places']> =>
    JSON.parse((await new Host(n1, '').attempt(`projects data ${project} --json`)).out).places
  const statesOf = async (project: string): Promise<string[]> =>
    (await placesOf(project))
      .map(({ node, key, state }) => `${node} ${key.replace(home, '~')} ${state}`)
      .sort()

  t.jobs = 3
  t.test('only what a move has copied, and nobody has changed, is deleted as replaced', async (t) => {
    compose('blog', 'db:/db', './data:/data')
    await sh('mkdir blog/data; echo first >blog/data/post')
    await run('deploy ~/blog --on n1')
    await inside('blog', 'echo row >/db/rows')
    await run('projects move blog n2')
    t.same(await statesOf('blog'), [
      'n1 folder:data replaced',
      'n1 volume:db replaced',
      'n2 folder:data live',
      'n2 volume:db live',
    ])
    const { id } = (await placesOf('blog')).find((each) => each.node === 'n1' && each.key === 'folder:data')
    await sh(
      'echo later | tee blog/data.replaced-*/post; rm blog/data; mkdir blog/data; echo mine >blog/data/draft',
    )
    const [socketPath, path] = [`${n1.dataDir}.sock`, `/api/v1/projects/blog/data/${id}?state=replaced`]
    const [refused] = await once(request({ socketPath, path, method: 'DELETE' }).end(), 'response')
    t.equal(
      refused.resume().statusCode,
      422,
      safety('a write between the listing and the deletion keeps the place'),
    )
    const said = await run('projects data blog --delete replaced --yes')
    t.match(said, /Deleted the volume "blog_db_replaced_/)
    t.match(said, RegExp(`changed since it was copied\\n.* ago; it has "post"\\n.*data blog --delete ${id}`))
    t.match(said, /under a name that the project had left\n.*it has "draft"/)
    t.equal(
      await sh('cat blog/data.replaced-*/post blog/data/draft | xargs'),
      'later mine',
      safety('both writes stay'),
    )
    t.match(await run(`projects data blog --delete ${id}`, 64), /it has "post"\n.*it may be the only copy/)
    await run(`projects data blog --delete ${id} --yes`)
    t.equal(await sh('ls blog | xargs'), 'compose.yaml data')
  })

  t.test('the own data of a former copy are no old copy', async (t) => {
    compose('cop', 'db:/db')
    await run('deploy ~/cop --on n1,n2')
    await inside('cop', 'echo own >/db/only-here', 'n2')
    await run('deploy ~/cop --on n1')
    await run('projects move cop n2')
    t.match(await run('projects data cop --delete replaced --yes'), /Keeps: +n2 .*\n.*it has "only-here"/)
    t.same(
      await statesOf('cop'),
      ['n1 volume:db trash', 'n2 volume:db live', 'n2 volume:db other'],
      safety('they stay'),
    )
  })

  t.test('a removal gives back the folder and the paths of the user', async (t) => {
    compose('own', '.:/a', 'db:/db', `${home}/media:/media`)
    await sh('mkdir media; echo before >media/film')
    await run('deploy ~/own --on n1')
    await run('deploy ~/own --standby --takeover manual --standby-include ~/media')
    t.same(
      (await statesOf('own')).filter((each) => !each.includes('pool')),
      ['n1 folder:. replaced', 'n1 path:~/media replaced', 'n1 volume:db replaced'],
    )
    await inside('own', 'echo pooled | busybox tee /a/note /media/film /db/rows')
    const asked = await run('projects remove own --volumes', 64)
    t.match(
      asked,
      /n1 +pool own\..*\n +with the volume "own_db"\n +but first gives back "\S+\/own", "\S+\/media"/,
    )
    t.match(await run('projects remove own --volumes --yes'), /Kept: +n1 +\S+\/own +copied out of the pool/)
    t.equal(await sh('cat own/note media/film | xargs'), 'pooled pooled', safety('they have the last writes'))
    t.equal(await sh('ls own | xargs; docker volume ls -qf name=own_'), 'compose.yaml note')
    t.same(
      (await statesOf('own')).filter((each) => /pool|live/.test(each)),
      ['n1 folder:. live', 'n1 path:~/media live', 'n1 pool trash', 'n2 pool trash'],
    )
    const pool = (await placesOf('own')).find(({ key, trashed }) => key === 'pool' && trashed?.wasLive)
    await run(`projects data own --recover ${pool?.id}`)
    await run('deploy ~/own --standby --takeover manual --standby-include ~/media')
    t.equal(await inside('own', 'cat /a/note /media/film /db/rows | busybox xargs'), 'pooled pooled pooled')
    t.match(await run('deploy ~/own --no-standby'), /with all snapshots of .*the volume "db"/)
    await until(async () => (await placesOf('own')).every(({ place }) => !('pool' in place)), PATIENCE)
  })
})
