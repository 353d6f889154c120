import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import { projectOf, shapeOf } from '../../providers/projects/data/records.ts'
import type { RealHost } from './hosts.ts'

/** What a host finds of a project without a record. */
export function findingScenarios(t: Test, n1: RealHost): void {
  t.test('plain Compose is found with its volumes and folders, also after down', async (t) => {
    const data = dirname(n1.folder('plain/data/db'))
    const labels = { 'com.docker.compose.project': 'plain' }
    for (const Name of ['plain_old', 'plain_dropped'])
      await n1.engine.ask('POST /volumes/create', { Name, Labels: labels })
    const binds = [
      'plain_old:/files',
      `${data}/db:/inner`,
      '/etc/hostname:/h',
      `${n1.folder('plain/conf')}:/conf:ro`,
    ]
    const id = await n1.container('plain', 'db', binds, 'db:1')
    const shape = await shapeOf({
      db: { image: 'db:1', volumes: ['files:/files', './data/db:/inner'] },
      backup: ['./data:/data', '/no/such/path:/x'],
    })
    const found = await n1.survey('plain', shape)
    t.match(found, {
      places: {
        'volume:files': { volume: 'plain_old' },
        'folder:data': { path: data },
        'anonymous:db:/db/data': { volume: /^[0-9a-f]{64}$/ },
      },
      unused: [{ volume: 'plain_dropped' }],
      lacking: ['path:/no/such/path'],
      ...{ isCertain: true, containers: 1, running: 0 },
    })

    t.same(Object.keys(found.places), Object.keys(found.places).sort(), 'a plan is the same each time')

    await n1.engine.ask(`DELETE /containers/${id}`)
    const same = await shapeOf({ db: ['old:/files', './data:/data'] })
    t.same((await n1.survey('plain', same, dirname(data))).places, {
      'volume:old': { volume: 'plain_old' },
      'folder:data': { path: data },
    })
    const onlyFolder = await shapeOf({ db: ['./data:/data'] })
    t.ok((await n1.survey('plain', onlyFolder, dirname(data))).hasOnlyNewFolders)

    const adopted = await shapeOf({ db: { image: 'db:1', volumes: ['files:/files', './data:/data'] } })
    await n1.open(projectOf('plain', adopted, { homes: [{ node: 'n1', places: found.places }] }))
    t.same(
      (await n1.survey('plain', adopted)).places,
      found.places,
      'after remove, a deploy finds what was adopted',
    )
    t.notOk((await n1.survey('plain', onlyFolder, dirname(data))).hasOnlyNewFolders)
    rmSync(data, { recursive: true })
    t.notOk('folder:data' in (await n1.survey('plain', adopted)).places)
  })

  t.test('many paths are told apart in one container', async (t) => {
    const root = n1.folder('many')
    const at = (name: string): string => join(root, name)
    for (const name of ['large', 'empty', 'disk/lost+found']) mkdirSync(at(name), { recursive: true })
    writeFileSync(at('large/file'), Buffer.alloc(20 << 20))
    symlinkSync(at('large'), at('link'))
    symlinkSync(at('nowhere'), at('dangling'))
    const present = { large: 'filled', empty: 'empty', 'large/file': 'file', disk: 'empty', link: 'filled' }
    const expected = new Map(Object.entries(present).map(([name, content]) => [at(name), content]))
    const paths = [at('larg'), ...expected.keys(), at('large 2'), at('dangling')]
    const before = readdirSync(root)
    const since = Date.now() / 1000
    t.same(await n1.storage.lookAll(paths, NEVER), expected)
    const filters = { event: ['create'], label: ['io.constellation.data-access'] }
    const created = await n1.storage.call(NEVER, async (docker) =>
      text(await docker.getEvents({ since, until: Date.now() / 1000, filters })),
    )
    t.equal(created.trim().split('\n').length, 1)
    const absent = Array.from({ length: 70 }, (_, index) => at(`absent-${index}`))
    for (const missing of [absent, [at('large/file/below')], [at('large ')], [at('large\n2')]])
      t.same(await n1.storage.existing([...missing, ...paths], NEVER), new Set(expected.keys()))
    t.same(readdirSync(root), before)
  })

  t.test('a host that never had the project has nothing, and keeps no container of ours', async (t) => {
    const path = n1.folder('media')
    const found = await n1.survey('never', await shapeOf({ web: ['db:/db', './data:/data', `${path}:/m`] }))
    t.same([found.places, found.isCertain], [{ [`path:${path}`]: { path } }, false])
    t.equal(await n1.storage.look(join(n1.dataDir(), 'never'), NEVER), 'missing')
    const all = (await n1.engine.ask('GET /containers/json?all=true')) as { Names: string[] }[]
    t.same(
      all.filter(({ Names }) => Names[0]?.includes('constellation')),
      [],
    )
  })
}
