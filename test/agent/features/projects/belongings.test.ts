import t, { type Test } from 'tap'
import { diskBelongings } from '../../../../agent/features/projects/belongings/on-disk.ts'
import { recordedBelongings } from '../../../../agent/features/projects/belongings/recorded.ts'
import { requestOf, WITH_DB, withKey } from './api/server.ts'
import { PLACES, site } from './standby/site.ts'

const UNSENT = '1-20200101T120000000Z-v1-unsent'
const ON_N1 = { homes: [{ node: 'n1', places: PLACES }] }
const { signal } = new AbortController()

async function setUp(t: Test) {
  const server = await site(t)
  const { context, world, cli } = server
  world.nodes = ['n1', 'n2', 'n3'].map((name) => ({ ...world.nodes[0], name }))
  const leaving = (name: string) => ({
    ...{ name, member: { meta: { projects: 'linux/amd64' } }, others: [], searchesDisk: true },
    isAlive: world.nodes.some((each) => each.name === name && each.isAlive),
  })
  return {
    ...server,
    recorded: (name: string) => recordedBelongings(context, leaving(name), signal),
    onDisk: (name: string, more = {}) => diskBelongings(context, { ...leaving(name), ...more }, signal),
    follow: (step: string) => cli(`${/`sudo constellation (.*)`$/.exec(step)?.[1]} --yes --detach`),
  }
}

t.test('the data of a stopped project are listed until the printed move has ended', async (t) => {
  const { run, recorded, follow } = await setUp(t)
  await run(requestOf(WITH_DB), { ...ON_N1, wanted: 'stopped' })
  const list = await recorded('n1')
  t.match(list, [{ kind: 'data', state: 'needed', text: /"shop", which is stopped/ }])
  t.same(await recorded('n2'), [])
  t.match(await follow(list[0].steps[0]), { code: 0 })
  t.match(await recorded('n1'), [{ state: 'needed', steps: [/wait until it has arrived on n2/] }])
})

t.test('a library is listed on its host after the project has left', async (t) => {
  const { run, recorded } = await setUp(t)
  const file = WITH_DB.replace('[db:/data]', '[db:/data, /srv/media:/media]')
  await run(requestOf(file, { standby: { on: 'n3', excludes: ['/srv'] } }), {
    homes: [{ node: 'n2', places: PLACES }],
  })
  t.match(await recorded('n1'), [{ state: 'needed', text: /"\/srv\/media" of "shop"/ }])
})

t.test('the data of a dead host come from the standby, and never begin empty', async (t) => {
  const { protect, recorded, follow, lose, record } = await setUp(t)
  await protect()
  t.match(await recorded('n1'), [{ steps: [/projects move shop n3`/] }], 'the standby can stay')
  t.equal((await recorded('n1'))[0].text, `the data of "shop", apart from the standby's copy on n2`)
  lose('n1')
  await follow((await recorded('n1'))[0].steps[0])
  t.has(record().move, { kind: 'forced-takeover', to: 'n2' })
  const plain = await setUp(t)
  await plain.run(requestOf(WITH_DB), ON_N1)
  plain.lose('n1')
  t.match(await plain.recorded('n1'), [{ steps: [/no standby and no backup remains, so bring n1 back/] }])
})

t.test('the printed move takes a pinned project that runs once off a dead host', async (t) => {
  const { run, recorded, follow, lose, record, change } = await setUp(t)
  await run(requestOf(withKey('services: { web: { image: web } }', 'on: n1, once: true')))
  await change({ assignments: record().assignments.map((each) => ({ ...each, mayRunUnguarded: true })) })
  t.match(await recorded('n1'), [{ steps: [/move shop n2`/] }])
  lose('n1')
  const [step] = (await recorded('n1'))[0].steps
  t.match(step, /make sure that n1 is off/)
  t.match(await follow(step), { code: 0 })
})

t.test('a standby is needed until its unsent writes are deleted and its successor has a copy', async (t) => {
  const { protect, recorded, reportPool, deploy } = await setUp(t)
  await protect()
  reportPool('n2', { unsent: [UNSENT] })
  t.match(await recorded('n2'), [
    { kind: 'unsent-writes', steps: [/snapshots shop`/, new RegExp(`--delete ${UNSENT}`)] },
    {
      kind: 'standby',
      steps: [/projects checkout shop FOLDER`.*deploy FOLDER --name shop --standby-on n3`$/],
    },
  ])
  reportPool('n2')
  await deploy('--standby-on n3 --detach')
  t.match(await recorded('n2'), [{ state: 'needed', steps: [/wait until the new standby/] }])
  reportPool('n3')
  t.same(await recorded('n2'), [])
})

t.test('where the file decides, the steps name its key and repeat the last deploy', async (t) => {
  const { run, recorded } = await setUp(t)
  const request = requestOf(
    withKey(WITH_DB, 'on: [n1, n2], copies: 1, standby: n2'),
    {},
    { 'prod.yaml': 'services: {}' },
  )
  Object.assign(request.bundle, {
    composeFiles: ['compose.yaml', 'prod.yaml'],
    variables: { COMPOSE_PROFILES: 'mail' },
  })
  await run(request, { ...ON_N1, folders: { n2: '/srv/my shop' } })
  const deploy =
    "on n2: `sudo constellation deploy '/srv/my shop' --name shop -f compose.yaml -f prod.yaml --profile mail`"
  t.match(await recorded('n2'), [
    { kind: 'setting', steps: ['write `on: [n1]` in the file (compose.yaml:1)', deploy] },
    { kind: 'standby', steps: ['write `standby: n3` in the file (compose.yaml:1)', deploy] },
    { kind: 'files', state: 'optional', steps: [/on n2: .*-C '\/srv\/my shop'/] },
  ])
})

t.test('an image is listed if no registry and no other host has it', async (t) => {
  const { run, recorded, record, change } = await setUp(t)
  await run(requestOf(WITH_DB), ON_N1)
  const [version] = record().versions
  await change({
    versions: [
      version,
      { ...version, number: 2, images: { web: { reference: 'own:2', platforms: [], origin: 'n3' } } },
    ],
  })
  t.match(await recorded('n3'), [{ kind: 'image', text: /version 2$/, steps: [/docker save .* own:2`/] }])
  t.same(await recorded('n2'), [])
})

t.test('the disk shows what no record names, and is unknown unless it was searched', async (t) => {
  const { run, onDisk, context, world } = await setUp(t)
  await run(requestOf(WITH_DB), ON_N1)
  const has = (record: string, ...roles: string[]) => ({
    ...{ node: 'n1', record, hasMarks: true, replacedPools: [], exclusions: [] },
    places: roles.map((role) => ({
      place: { volume: `${record}_${role}` },
      keys: ['volume:db'],
      role,
      at: null,
      bytes: 1,
      usedBy: [],
    })),
  })
  world.account = {
    inventories: [has('shop', 'current', 'stale'), has('old', 'current', 'scratch')],
    silent: [],
  }
  context.accounts.stored = async () => ({
    records: ['_restores', 'old', 'shop'],
    repositories: ['/b/former'],
  })
  t.match(await onDisk('n1'), [
    { kind: 'backups', steps: [/sudo tar .* \/b\/former >/] },
    { text: /removed project "old": the volume "old_current"$/ },
    { text: /set aside: the volume "shop_stale"$/ },
  ])
  t.match(await onDisk('n1', { searchesDisk: false }), [{ state: 'unknown', steps: [/what-if n1/] }])
  world.account = { inventories: [], silent: ['n1'] }
  t.same(
    (await onDisk('n1')).map(({ state }) => state),
    ['optional', 'unknown', 'unknown'],
  )
})
