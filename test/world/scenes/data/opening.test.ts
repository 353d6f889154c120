// @long
/* What a host checks before a start, and what it deletes. */

import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { volumeLabels } from '../../../../providers/projects/data/places.ts'
import { fill, NEVER } from '../../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf, versionOf } from '../../../providers/projects/data/records.ts'
import { safety } from '../../../safety.ts'
import { onTwoHosts } from './site.ts'

const noData = (message: RegExp) => ({ code: 'PRJ_NO_DATA', message })

onTwoHosts('new items are created; a recorded one that is missing is not', async (t, { n1, n2 }) => {
  const shape = await shapeOf(
    {
      web: ['files:/files', './up:/up', 'cache:/cache'],
      db: { image: 'db:1' },
      own: { image: 'db:1', volumes: ['own:/db/data'] },
    },
    { 'x-constellation': { disposable: ['cache'] } },
  )
  const project = await n1.deploy(projectOf('new', shape))
  const { places = {} } = project.homes[0] ?? {}
  t.same(Object.keys(places), ['anonymous:db:/db/data', 'folder:up', 'volume:files', 'volume:own'])
  t.same(
    [places['volume:files'], places['folder:up']],
    [{ volume: 'new_files' }, { path: join(n1.dataDir(), 'new/up') }],
  )
  t.ok(Object.values(places).every((place) => existsSync(n1.pathOf(place))))
  t.same(await n1.open(project), places)

  await n1.engine.ask('DELETE /volumes/new_files')
  await t.rejects(
    n1.open(project),
    noData(/"new_files" is missing on n1/),
    safety('no start without a volume'),
  )
  t.notOk((await n1.volumes('new_')).includes('new_files'), 'looking has not created it')
  await n1.storage.create({ volume: 'new_files' }, volumeLabels('new', 'volume:files'), NEVER)
  rmSync(n1.pathOf(places['folder:up']), { recursive: true })
  await t.rejects(n1.open(project), noData(/new\/up" is missing/), safety('no start without a folder'))
  t.notOk(existsSync(n1.pathOf(places['folder:up'])))
  await t.rejects(
    n2.open(project),
    noData(/the data are on n1, not on n2/),
    safety('no start on another host'),
  )
  const reinstalled = { ...project, homes: [{ node: 'n2', places }] }
  await t.rejects(
    n2.open(reinstalled),
    noData(/is missing on n2/),
    safety('no start on a new host of that name'),
  )
  t.same(await n2.volumes('new_'), [])
})

onTwoHosts('an absolute folder that the plan has announced is created, but only once', async (t, { n1 }) => {
  const path = join(n1.folder('announced'), 'deep/media')
  const key = `path:${path}`
  const shape = await shapeOf({ web: [`${path}:/media`] })
  const first = {
    from: null,
    to: 1,
    strategy: { kind: 'rolling' },
    step: 'updating',
    sinceMs: 0,
    reason: null,
  } as const
  const project = projectOf('announced', shape, { rollout: { ...first, creates: [{ node: 'n1', key }] } })
  t.same((await n1.survey('announced', shape)).neverUsed, [key])
  t.same(await n1.open(project), { [key]: { path } })
  rmSync(path, { recursive: true })
  t.match(await n1.survey('announced', shape), { lacking: [key], neverUsed: [] })
  await t.rejects(n1.open(project), noData(/media" is missing on n1/), safety('lost data begin empty'))
})

onTwoHosts('external volumes, absolute paths and shared paths must be there', async (t, { n1, n2 }) => {
  const path = join(n1.folder('given'), 'media')
  const shape = await shapeOf(
    { web: ['ext:/ext', `${path}:/media`, 'zone:/z'] },
    { volumes: { ext: { external: true } } },
  )
  const project = projectOf('given', shape)
  await t.rejects(n1.open(project), noData(/media" is missing on n1. Create it/))
  mkdirSync(path)
  await t.rejects(n1.open(project), noData(/"ext" is missing/))
  t.same(await n1.volumes('given_'), [], 'a refusal creates nothing')

  const shared = await shapeOf({ web: [`${path}:/media`] }, { 'x-constellation': { shared: [path] } })
  await n1.open(projectOf('shared', shared))
  const failover = projectOf('shared', shared, { current: 1 })
  await n1.open(failover)
  const unmount = n1.mount(path)
  await n1.open(failover)
  unmount()
  await t.rejects(n1.open(failover), noData(/which is not mounted/), safety('no start on a bare mount point'))
  rmSync(n1.marks.pathOf('shared', 'disks'))
  await t.resolves(n1.open(failover), 'the remedy works')

  const local = projectOf('bare', await shapeOf({ web: [`${path}:/media`] }), { current: 1 })
  const recorded = { ...local, homes: [{ node: 'n2', places: { [`path:${path}`]: { path } } }] }
  await t.rejects(n2.open(recorded), noData(/is empty on n2, which has never run/))
  writeFileSync(join(path, 'any'), '')
  await t.resolves(n2.open(recorded))
})

onTwoHosts(
  'neither a moved VOLUME nor a narrower folder starts; a folder within an old one has its data',
  async (t, { n1 }) => {
    const project = await n1.deploy(
      projectOf('image', await shapeOf({ db: { image: 'db:1' }, web: ['./data:/data'] })),
    )
    const update = async (image: string, volume: string) => ({
      ...project,
      versions: [...project.versions, versionOf(await shapeOf({ db: { image }, web: [volume] }), 2)],
    })
    await t.rejects(
      n1.open(await update('db:2', './data:/data')),
      noData(
        /at \/db of service "db" would take the place of the unnamed volume at \/db\/data of service "db"/,
      ),
      safety('no start on a new anonymous volume'),
    )
    await t.rejects(
      n1.open(await update('db:1', './data/web:/data')),
      noData(/at "\/data", the service "web" no longer sees the folder "data"/),
      safety('no start on a part of the data'),
    )
    const inner = await n1.open(await update('db:1', './data/web:/web'))
    t.same(inner['folder:data/web'], { path: join(n1.dataDir(), 'image/data/web') })
  },
)

onTwoHosts(
  'an image that has dropped its VOLUME starts only once the file mounts that path',
  async (t, { n1 }) => {
    const project = await n1.deploy(projectOf('dropped', await shapeOf({ db: { image: 'db:1' } })))
    const update = async (volumes: readonly string[]) => ({
      ...project,
      versions: [...project.versions, versionOf(await shapeOf({ db: volumes }), 2)],
    })
    await t.rejects(
      n1.open(await update([])),
      noData(/no longer declares a VOLUME at "\/db\/data".*add "\/db\/data" to/),
      safety('no start without the volume of an earlier image'),
    )
    t.same(await n1.open(await update(['/db/data'])), project.homes[0]?.places, 'the remedy works')
  },
)

onTwoHosts('a volume keeps its data when its key or its scope changes', async (t, { n1 }) => {
  const files = (db: string, disposable: readonly string[]) =>
    shapeOf(
      { web: [`${db}:/db`, 'queue:/queue'] },
      { volumes: db === 'db' ? {} : { [db]: { name: 'edited_db' } }, 'x-constellation': { disposable } },
    )
  for (const Name of ['edited_db_1a', 'edited_queue']) await n1.engine.ask('POST /volumes/create', { Name })
  // A restore of 0.7.0 has given the database another name.
  const home = {
    node: 'n1',
    places: { 'volume:db': { volume: 'edited_db_1a' } },
    acceptedAt: '2026-01-01T00:00:00.000Z',
  }
  let project = projectOf('edited', await files('db', ['queue']), { current: 1, homes: [home] })
  const deploy = async (db: string, disposable: readonly string[]) => {
    const number = project.versions.length + 1
    project = {
      ...project,
      versions: [...project.versions, versionOf(await files(db, disposable), number)],
    }
    const places = await n1.open(project)
    const local = Object.entries(places).filter(([key]) => !disposable.includes(key.slice('volume:'.length)))
    const homes = [{ ...home, places: { ...project.homes[0]?.places, ...Object.fromEntries(local) } }]
    project = { ...project, current: number, homes }
    return [places[`volume:${db}`]?.volume, places['volume:queue']?.volume]
  }
  t.same(await deploy('pg', []), ['edited_db_1a', 'edited_queue'], safety('nothing begins empty'))
  for (const disposable of [['pg'], ['pg'], []])
    t.same(await deploy('pg', disposable), ['edited_db_1a', 'edited_queue'], `disposable: ${disposable}`)
  t.same(await deploy('db', []), ['edited_db_1a', 'edited_queue'])
  const restored = { ...project, versions: [versionOf(await files('db', ['db']))], current: 1 }
  t.same((await n1.open(restored))['volume:db'], { volume: 'edited_db_1a' }, 'also after a restore')
})

onTwoHosts('an unnamed volume that stops being disposable is that of the container', async (t, { n1 }) => {
  const services = { db: { image: 'db:1' } }
  const first = await shapeOf(services, { 'x-constellation': { disposable: ['db:/db/data'] } })
  const Labels = { 'constellation.project': 'unnamed', 'com.docker.compose.service': 'db' }
  const { Id } = await n1.engine.ask('POST /containers/create', {
    Image: 'db:1',
    Cmd: ['/bin/true'],
    Labels,
  })
  const { Mounts } = await n1.engine.ask(`GET /containers/${Id}/json`)
  const versions = [versionOf(first), versionOf(await shapeOf(services), 2)]
  const project = projectOf('unnamed', first, { versions, current: 1, homes: [{ node: 'n1', places: {} }] })
  t.same(await n1.open(project), { 'anonymous:db:/db/data': { volume: Mounts[0].Name } })
})

onTwoHosts('an empty start on the same host makes what it had outdated', async (t, { n1 }) => {
  const project = await n1.deploy(projectOf('anew', await shapeOf({ web: ['db:/db'] })))
  await n1.open({ ...project, homes: [{ node: 'n1', places: {}, acceptedAt: new Date().toISOString() }] })
  t.match(await n1.volumes('anew_'), ['anew_db', /^anew_db_\w+$/])
  await t.rejects(n1.open(project), noData(/"anew_db" on n1 is outdated/))
})

onTwoHosts('only a removal with data deletes, and only what is the project’s', async (t, { n1 }) => {
  const [path, adopted] = [n1.folder('kept'), n1.folder('adopted')]
  await n1.engine.ask('POST /volumes/create', { Name: 'gone_ext' })
  await n1.engine.ask('POST /volumes/create', {
    Name: 'gone_theirs',
    Labels: { 'com.docker.compose.project': 'other' },
  })
  await n1.engine.ask('POST /volumes/create', {
    Name: 'gone_tmp',
    Labels: { 'com.docker.compose.project': 'gone' },
  })
  const mounts = ['db:/a', 'busy:/b', 'ext:/c', 'theirs:/d', 'tmp:/e', './a/b:/f', './old:/g', `${path}:/h`]
  const shape = await shapeOf(
    { web: mounts },
    {
      volumes: { ext: { external: true, name: 'gone_ext' }, theirs: { name: 'gone_theirs' } },
      'x-constellation': { disposable: ['tmp'] },
    },
  )
  const project = await n1.deploy(
    projectOf('gone', shape, { homes: [{ node: 'n1', places: { 'folder:old': { path: adopted } } }] }),
  )
  const neighbour = await n1.deploy(projectOf('gone2', await shapeOf({ web: ['./a:/a'] })))
  fill(join(n1.dataDir(), 'gone/a/b'))
  await n1.container('other', 'web', ['gone_busy:/b'])
  const before = await n1.volumes('gone_')
  await n1.data.remove({ ...project, wanted: 'removed' }, NEVER)
  t.same(await n1.volumes('gone_'), before, safety('remove keeps volumes'))
  const restored = { ...project, versions: [{ ...versionOf(shape), at: '2020-01-01T00:00:00.000Z' }] }
  await n1.data.remove({ ...restored, wanted: 'removed-with-data' }, NEVER)
  t.same(await n1.volumes('gone_'), before, safety('a restored removal spares the data of a later deploy'))
  t.ok(existsSync(join(n1.dataDir(), 'gone/a/b/big')))

  for (const _again of [1, 2]) await n1.data.remove({ ...project, wanted: 'removed-with-data' }, NEVER)
  t.same(
    await n1.volumes('gone_'),
    ['gone_busy', 'gone_ext', 'gone_theirs'],
    safety('the volumes of others stay'),
  )
  t.same([readdirSync(path), readdirSync(adopted)], [['file'], ['file']], safety('paths of the host stay'))
  t.notOk(existsSync(join(n1.dataDir(), 'gone')))
  await t.resolves(n1.open(neighbour))
})
