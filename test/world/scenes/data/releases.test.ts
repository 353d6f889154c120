// @long
/* What a host does to hand a project to plain Compose. */

import * as fs from 'node:fs'
import { join } from 'node:path'
import type { ContainerInspectInfo } from 'dockerode'
import { handOver } from '../../../../providers/projects/data/release/hand-over.ts'
import { inspectRelease } from '../../../../providers/projects/data/release/inspection.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import type { Bundle, Version } from '../../../../providers/projects/model/version.ts'
import { NEVER } from '../../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../../providers/projects/data/records.ts'
import { safety } from '../../../safety.ts'
import { onTwoHosts } from './site.ts'

const SERVICES = { db: { image: 'db:1', volumes: ['files:/files', './data:/data'] } }
const COMPOSE = JSON.stringify({ services: SERVICES, volumes: { files: {} } })

onTwoHosts(
  'a release brings data from suffixed places over the stale ones, also when it is repeated',
  async (t, { n1 }) => {
    n1.allowNames()
    const folder = n1.folder('leaves-here')
    const stale = {
      'volume:files': { volume: 'leaves_files' },
      'folder:data': { path: join(folder, 'data') },
    }
    const live = {
      'volume:files': { volume: 'leaves_files_m1' },
      'folder:data': { path: join(n1.dataDir(), 'leaves.m1/data') },
      'anonymous:db:/db/data': { volume: 'leaves_unnamed_m1' },
    }
    for (const [word, places] of Object.entries({ stale, live }))
      for (const place of Object.values(places)) {
        await n1.storage.create(place, { 'com.docker.compose.project': 'leaves' }, NEVER)
        fs.writeFileSync(join(n1.pathOf(place), 'word'), word)
      }
    const left = { id: 'm1', at: '2026-01-01T00:00:00.000Z', to: 'n1', places: stale, isFinal: true }
    await n1.marks.write('leaves', 'left-m1', left, NEVER)
    fs.writeFileSync(join(folder, 'compose.yaml'), COMPOSE)
    fs.writeFileSync(join(folder, '.env'), 'MINE=1')
    const files = [{ path: 'compose.yaml', base64: btoa(COMPOSE) }]
    const bundle: Bundle = { composeFiles: ['compose.yaml'], files, variables: {}, logins: [] }
    const homes = [{ node: 'n1', places: live }]
    const project: Project = projectOf('leaves', await shapeOf(SERVICES), { homes, current: 1 })

    const order = { groups: [project] as const, records: [], bundle, given: undefined, cwd: undefined }
    const { target } = await inspectRelease(n1, order, NEVER)
    t.same(target, { node: 'n1', folder }, 'the folder is known from the data that were adopted')
    const released = { ...project, release: { ...target, id: 'r1', poolHosts: [] } }
    const play = () => handOver(n1, released, { version: project.versions[0] as Version, bundle }, NEVER)
    await play()
    const env = fs.readFileSync(join(folder, '.env'), 'utf8')
    t.match(env, /^MINE=1\nCOMPOSE_PROJECT_NAME=leaves\n/)
    // This is what a power cut leaves while the engine replaces the file.
    fs.renameSync(join(folder, '.env'), join(folder, '.env.release-r1'))
    await play()
    t.equal(fs.readFileSync(join(folder, '.env'), 'utf8'), env)

    const wordsIn = (places: object) =>
      Object.values(places).map((place) => fs.readFileSync(join(n1.pathOf(place), 'word'), 'utf8'))
    t.same(wordsIn(stale), ['live', 'live'], safety('the names of the Compose file have the live data'))
    const marks = await n1.marks.read('leaves', NEVER)
    t.same([marks.left, marks.kept.flatMap(({ places }) => wordsIn(places))], [[], ['stale', 'stale']])
    t.same(fs.readdirSync(folder).sort(), ['.env', 'compose.yaml', 'data', 'data.replaced-r1', 'file'])
    const { Mounts } = (await n1.engine.ask('GET /containers/leaves-db-1/json')) as ContainerInspectInfo
    t.match(Mounts, [{ Name: 'leaves_unnamed_m1', Destination: '/db/data' }])
    await n1.engine.ask('DELETE /containers/leaves-db-1')
  },
)

onTwoHosts(
  "the volume of a released group has the name and the label of the whole project's",
  async (t, { n1 }) => {
    n1.allowNames()
    const shape = await shapeOf({ web: ['up:/up'] })
    const group = await n1.deploy(projectOf('split--web', shape, { partOf: 'split' }))
    const release = { node: 'n1', folder: n1.folder('split'), id: 'r1', poolHosts: [] }
    await handOver(n1, { ...group, release }, { version: group.versions[0], bundle: {} }, NEVER)
    t.same(await n1.volumes('split'), ['split_up'], 'Compose finds it')
    t.has((await n1.storage.volume('split_up', NEVER))?.Labels, { 'com.docker.compose.project': 'split' })
  },
)
