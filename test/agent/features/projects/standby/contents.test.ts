import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { LEVEL } from '../../../../../agent/cluster/levels/table.ts'
import { requestOf } from '../api/server.ts'
import { PLACES, site } from './site.ts'

const FILLED = { content: 'filled', bytes: 1000 } as const
const MEDIA = 'path:/srv/media'
const AT_N1 = { homes: [{ node: 'n1', places: PLACES }] }
const wanted = (more = {}) => ({ standby: { isWanted: true, ...more } })
const fileOf = (sources: readonly string[], more = {}): string =>
  JSON.stringify({
    services: {
      db: {
        image: 'postgres',
        volumes: ['db', ...sources].map((each, at) => each.replace(/(:ro)?$/, `:/m${at}$1`)),
      },
    },
    volumes: { db: {}, films: {}, ext: { external: true, name: 'outer' } },
    ...more,
  })
const LIBRARY = fileOf(['/srv/media'])

/** Runs `shop` on n1, with its library outside the pool. */
async function withLibrary(t: Test) {
  const made = await site(t)
  made.world.sightings = { n1: { [MEDIA]: FILLED } }
  await made.run(requestOf(LIBRARY, wanted({ on: 'n2', excludes: ['/srv/media'] })), AT_N1)
  return made
}

t.test('one refusal names all items, and proposes no pool for what does not belong there', async (t) => {
  const { plan, world } = await site(t)
  const file = fileOf([
    '/srv/a',
    '/srv/b',
    'ext',
    '/srv/media',
    '/srv/inbox',
    '/var/log/nginx',
    '/',
    '/proc',
    '/run/x',
    '/var/log',
  ])
  world.sightings = {
    n1: { [MEDIA]: { ...FILLED, bytes: 4e12 }, 'path:/srv/inbox': { ...FILLED, isUsedByOthers: true } },
  }
  const added = (await plan(file, wanted())).refusals.flatMap(({ amendment }) => amendment.add)
  const [includes, excludes] = ['--standby-include', '--standby-exclude'].map((name) =>
    added.flatMap(({ option, value }) => (option === name ? value : [])).sort(),
  )
  t.same(includes, ['/srv/a', '/srv/b', 'ext'])
  t.same(excludes, ['/srv/inbox', '/srv/media', '/var/log/nginx'])
  t.same((await plan(file, wanted({ includes, excludes }))).refusals, [])
  t.match((await plan(file, wanted({ includes: ['/', 'ext'] }))).refusals, [
    { message: /nginx", which belongs to the host/ },
  ])
})

t.test('a parent folder selects the binds below it, and what is missing is created', async (t) => {
  const { deploy, record, world } = await site(t)
  const keys = ['path:/srv/app/new', 'volume:ext']
  world.survey = { lacking: [{ node: 'n1', keys }], neverUsed: keys }
  const flags =
    '-d --verbose --standby --on n1 --standby-include /srv/app --standby-include outer --standby-exclude /srv/app/media'
  const file = fileOf(['/srv/app/conf', '/srv/app/new', '/srv/app/media', 'ext'])
  t.match(await deploy(flags, file), { code: 0, out: /an\s+empty\s+folder.*an\s+empty\s+volume/s })
  t.same(record().standby.includes, ['/srv/app/conf', '/srv/app/new', 'ext'])
  t.same(world.levels, [LEVEL.poolContents])
})

t.test('nothing enters the pool empty while its files may be elsewhere', async (t) => {
  const { run, plan, world } = await site(t)
  await run(requestOf(fileOf([]), wanted()), AT_N1)
  const seeing = (own: object, other: object = {}) => {
    world.sightings = { n1: { [MEDIA]: own }, n2: { [MEDIA]: other } }
    return plan(LIBRARY, wanted({ includes: ['/srv'] }))
  }
  const missing = { content: 'missing' }
  t.match((await seeing({ content: 'unmounted' })).refusals, [{ message: /not mounted on n1/ }])
  t.match((await seeing(missing, FILLED)).refusals, [{ message: /begin empty on n1, while n2 has files/ }])
  t.match((await seeing({}, { content: 'unmounted' })).refusals, [{ message: /n2 has an unmounted disk/ }])
  t.match((await seeing({ ...missing, wasUsed: true })).refusals, [{ message: /is missing on n1/ }])
  t.match((await seeing(missing)).data[0], { change: 'created empty on n1' })
  t.match(JSON.stringify((await seeing(FILLED, FILLED)).notes), /n2 has files of its own/)
})

t.test('remove --volumes does not delete an external volume with the pool', async (t) => {
  const { run, cli, record } = await site(t)
  const homes = [{ node: 'n1', places: { ...PLACES, 'volume:ext': { volume: 'outer' } } }]
  await run(requestOf(fileOf(['ext']), wanted({ includes: ['ext'] })), { homes, current: null })
  for (const yes of ['', ' --yes'])
    t.match(await cli(`projects remove shop --volumes -d${yes}`), { code: 1, err: /external volume "ext"/ })
  t.equal(record().wanted, 'running')
})

t.test('each kind of library stays out of the pool, also in later deploys', async (t) => {
  const { deploy, record, cli } = await site(t)
  mkdirSync(join(t.testdirName, 'music'))
  writeFileSync(join(t.testdirName, 'music', 'song'), Buffer.alloc(20e6))
  const sources = ['./music:ro', './photos', '/srv/media:ro', 'films']
  t.match(await deploy('-d --standby', fileOf(sources)), { code: 1, err: /--standby-exclude/ })
  const flags = sources.map((each) => `--standby-exclude ${each.replace(':ro', '')}`).join(' ')
  t.match(await deploy(`-d --standby ${flags}`, fileOf(sources)), {
    code: 0,
    out: /the standby lacks the folder "music", /,
  })
  t.match(await deploy('-d', fileOf([...sources, './more'])), { code: 0 })
  const local = record()
    .versions.at(-1)
    .shape.data.filter(({ scope }) => scope !== 'excluded')
  t.match(local, [{ key: 'folder:more' }, { key: 'volume:db' }])
  t.match((await cli('projects shop')).out, /\/srv\/media on n1 only; the standby and backups omit it/)
})

t.test('a parent that the user names below /var/log selects its binds', async (t) => {
  const { plan } = await site(t)
  t.same((await plan(fileOf(['/var/log/app/a']), wanted({ includes: ['/var/log/app'] }))).refusals, [])
})

t.test('an excluded volume keeps its name', async (t) => {
  const { run, plan } = await site(t)
  await run(requestOf(fileOf(['films']), wanted({ excludes: ['films'] })), AT_N1)
  const renamed = fileOf(['films'], { volumes: { db: {}, films: { name: 'big' } } })
  t.match((await plan(renamed)).refusals, [{ message: /gets another name/ }])
})

t.test('a standby needs data that are not excluded', async (t) => {
  const { refusals } = await (await site(t)).plan(LIBRARY, wanted({ excludes: ['/srv', 'db'] }))
  t.match(refusals, [{ message: /all data of "shop" are excluded/ }])
})

t.test('the exclusion is exported, and the same line in the file changes no setting', async (t) => {
  const { cli, plan } = await withLibrary(t)
  t.match((await cli('projects export shop')).out, /standby_exclude:\W+srv\/media/)
  const { refusals, settings } = await plan(
    fileOf(['/srv/media'], { 'x-constellation': { deploy: { standby: 'n2', standby_exclude: '/srv' } } }),
  )
  t.same([refusals, settings], [[], undefined])
})

t.test('no deploy separates a project from its files', async (t) => {
  const { plan, change } = await withLibrary(t)
  const refusal = async (standby: object, file = LIBRARY) =>
    (await plan(file, { standby })).refusals[0]?.message
  t.match(await refusal({ excludes: ['db'] }), /"db" is in the pool already/)
  t.match(await refusal({ includes: ['/srv/media'] }), /is excluded from the present pool/)
  t.match(await refusal({ includes: ['/srv'] }, fileOf(['/srv/media', '/srv'])), /shares files with/)
  t.match(await refusal({ excludes: ['/srv/med'] }), /no service keeps local data there/)
  t.equal(await refusal({ isWanted: false }), undefined)
  await change({ homes: [{ node: 'n2', places: PLACES }] })
  t.match(await refusal({ isWanted: false }), /is on n1, and the project is on n2/)
})

t.test('the exclusion ends with the first deploy without a pool', async (t) => {
  const { run, change, record } = await withLibrary(t)
  await change({ standby: undefined })
  await run(requestOf(LIBRARY), AT_N1)
  t.equal(record().versions.at(-1).shape.data[0].scope, 'local')
})

t.test('a deploy after a removal tells the library from its stand-in', async (t) => {
  const { deploy, record, world } = await site(t)
  const pool = { pool: 'shop.main.old', node: 'n2', epoch: 2, base: null, newestAtMs: 1, places: PLACES }
  const homes = ['n1', 'n2'].map((node) => ({ node, places: { [MEDIA]: { path: '/srv/media' } } }))
  world.survey = { pool, homes, excluded: [MEDIA] }
  world.sightings = {
    n1: { [MEDIA]: { ...FILLED, role: 'original' } },
    n2: { [MEDIA]: { ...FILLED, role: 'stand-in' } },
  }
  t.match(await deploy('-d', LIBRARY), { code: 0 })
  t.match(record(), { homes: [{ node: 'n2' }], excluded: [{ key: MEDIA, node: 'n1' }] })
})

t.test('remove --volumes names the paths of the host that it deletes with the pool', async (t) => {
  const { run, cli } = await site(t)
  const homes = [{ node: 'n1', places: { ...PLACES, [MEDIA]: { path: '/srv/media' } } }]
  await run(requestOf(LIBRARY, wanted({ includes: ['/srv'] })), { homes })
  t.match((await cli('projects remove shop --volumes --yes -d')).out, /deletes the files in "\/srv\/media"/)
})

t.test('the plan names the project in whose pool an excluded path lies', async (t) => {
  const { run, plan } = await site(t)
  await run(requestOf(LIBRARY, wanted({ includes: ['/srv'] })), AT_N1, 'jelly')
  const { notes } = await plan(LIBRARY, wanted({ excludes: ['/srv'] }))
  t.match(notes.map(({ message }) => message).join(), /in the pool of "jelly"/)
})

t.test('a move says at its start that the library stays behind', async (t) => {
  const { cli, change } = await withLibrary(t)
  await change({ standby: undefined })
  t.match(await cli('projects move shop n2 -d'), {
    out: /Lacks: +the path "\/srv\/media", which stays on n1/,
  })
})

t.test('a read-only folder stays data after its exclusion has ended', async (t) => {
  const { deploy, change, record } = await site(t)
  mkdirSync(join(t.testdirName, 'music'))
  writeFileSync(join(t.testdirName, 'music', 'song'), Buffer.alloc(5e6))
  const file = fileOf(['./music:ro'])
  t.match(await deploy('-d --standby --standby-exclude ./music', file), { code: 0 })
  for (const current of [1, 2]) {
    await change({ standby: undefined, current, rollout: null, ...AT_N1 })
    t.match(await deploy('-d', file), { code: 0, err: /^$/ })
    t.match(record().versions.at(-1).shape.data[0], { key: 'folder:music', scope: 'local' })
  }
})
