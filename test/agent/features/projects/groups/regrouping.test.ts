import t from 'tap'
import { requestOf } from '../api/server.ts'
import { copies, on, SHOP, SPLIT, splitSite } from './site.ts'

const fileOf = (services: Record<string, object>, more = {}): string =>
  JSON.stringify({
    services: Object.fromEntries(
      Object.entries(services).map(([name, each]) => [name, { image: 'nginx', ...each }]),
    ),
    ...more,
  })
const PORT = { ports: ['80:80'] }

t.test('a service does not begin empty because its data get another name in another group', async (t) => {
  const { deploy } = await splitSite(t)
  await deploy(
    fileOf({ db: { volumes: ['db:/data'] }, store: { volumes: ['/files'] } }, { volumes: { db: {} } }),
    { services: { store: on('n2') } },
  )
  await t.rejects(
    deploy(
      fileOf({ db: { volumes: ['db:/data'] }, renamed: { volumes: ['/files'] } }, { volumes: { db: {} } }),
    ),
    /would take the place of/,
  )
})

t.test(
  'the VOLUME of an image counts as data, and changes no group when a host reports it later',
  async (t) => {
    const { deploy, plan, world, groups, write, context } = await splitSite(t)
    const file = SHOP.replace(', volumes: [db:/data]', '')
    world.volumes.postgres = ['/data']
    t.has((await plan(file, SPLIT)).groups, [
      { name: 'shop', services: ['db', 'migrate'] },
      { name: 'shop--web' },
    ])
    world.volumes.postgres = null
    await deploy(file, SPLIT)
    const homes = [{ node: 'n1', places: { 'anonymous:db:/data': { volume: 'v' } } }]
    await write(`${context.store.prefixes.projects}shop--db`, { ...groups()[1], homes })
    t.ok((await plan(file, SPLIT)).changesNothing)
  },
)

t.test('--standby goes to the group that can have one, even if its data are not known yet', async (t) => {
  const { put, groups, world } = await splitSite(t)
  world.volumes.postgres = null
  await put(requestOf(SHOP.replace(', volumes: [db:/data]', ''), { ...SPLIT, standby: { isWanted: true } }))
  t.has(
    groups().filter(({ standby }) => standby),
    [{ name: 'shop--db' }],
  )
})

t.test('the copies of one service do not pass to others', async (t) => {
  const { deploy, plan } = await splitSite(t)
  await deploy(fileOf({ web: {}, api: {}, cron: {} }), {
    services: { web: copies(3), api: copies(2), cron: copies(1) },
  })
  t.has((await plan(fileOf({ api: {}, cron: {} }))).groups, [
    { name: 'shop', services: ['api'], placement: copies(2) },
    { services: ['cron'], placement: copies(1) },
  ])
  t.has(
    (await plan(fileOf({ web: {}, api: {}, cron: {} }), { ungroup: true, services: { web: copies(3) } }))
      .groups,
    [
      { services: ['web'], placement: copies(3) },
      { services: ['api', 'cron'], placement: copies(1) },
    ],
  )
})

t.test('a port that passes to another group is freed first', async (t) => {
  const { deploy } = await splitSite(t)
  await deploy(fileOf({ cron: {}, web: PORT }), { services: { web: on('n2') } })
  const steps = await deploy(fileOf({ cron: {}, www: PORT }), { services: { www: on('n2') } })
  t.equal(steps[0], 'shop--web n2 null')
})

t.test(
  'a group does not start in the way of plain Compose, which only the main group replaces',
  async (t) => {
    const { deploy, plan, context } = await splitSite(t)
    const { survey } = context
    context.survey = async (name, ...rest) => ({
      ...(await survey(name, ...rest)),
      plain: name === 'shop' ? [{ node: 'n1', containers: 2, running: 2 }] : [],
    })
    const file = fileOf({ cron: {}, web: PORT })
    await t.rejects(deploy(file, { services: { web: copies(3) } }), /plain Compose .* on n1/)
    await t.rejects(
      deploy(file, { services: { web: on('n2') }, placement: { isOnce: true } }),
      /plain Compose .* on n1/,
    )
    t.same((await plan(file, { services: { web: on('n2') } })).refusals, [])
  },
)

t.test('the records of a large project fit into one request to etcd', async (t) => {
  const { put, deploy, groups } = await splitSite(t)
  const names = Array.from({ length: 40 }, (_, at) => `service-${at}`)
  const file = (needs: number) =>
    fileOf(
      Object.fromEntries(
        names.map((name, at) => [name, { depends_on: names.slice(0, Math.min(at, needs)) }]),
      ),
    )
  const services = Object.fromEntries(names.slice(0, 11).map((name) => [name, copies(1)]))
  await t.rejects(deploy(file(10), { services }), /place fewer services/)
  for (let version = 0; version < 6; version++)
    t.has(await put(requestOf(`${file(3)} # ${version}`, { services })), { statusCode: 200 })
  t.ok(JSON.stringify(groups()).length < 768 << 10)
})

t.test('--ungroup does not give all services the copies of the main group', async (t) => {
  const { deploy, plan } = await splitSite(t)
  const file = fileOf({ web: {}, cron: {} })
  await deploy(file, { services: { web: copies(3), cron: copies(1) } })
  t.has((await plan(file, { ungroup: true })).placement, copies(1))
})

t.test('--once with a list of hosts means one copy of the remaining services', async (t) => {
  const { plan } = await splitSite(t)
  const flags = { services: { web: copies(3) }, placement: { ...on('n1', 'n2'), isOnce: true } }
  t.has((await plan(fileOf({ web: {}, cron: {} }), flags)).groups, [
    { placement: { ...copies(1), isOnce: true } },
    { placement: copies(3) },
  ])
})

t.test('a list of hosts adds no second writer to shared data, and limits no other service', async (t) => {
  const { deploy, plan } = await splitSite(t)
  const file = fileOf(
    { web: {}, cron: { volumes: ['/nfs:/nfs'] } },
    { 'x-constellation': { shared: ['/nfs'] } },
  )
  await deploy(file)
  t.has((await plan(file, { services: { web: on('n1', 'n2'), cron: on('n1', 'n2') } })).groups, [
    { services: ['web'], placement: copies(2) },
    { services: ['cron'], placement: copies(1) },
  ])
})

t.test('the route of remove --volumes reaches the host of a dropped group', async (t) => {
  const { deploy, root, record } = await splitSite(t)
  await deploy(fileOf({ db: { volumes: ['/data'] }, store: { volumes: ['/files'] } }), {
    services: { store: on('n2') },
  })
  await deploy(fileOf({ db: { volumes: ['/data'] } }))
  t.has(await root('DELETE /api/v1/projects/shop?volumes=true'), { statusCode: 200 })
  t.has(record('shop--store'), { wanted: 'removed-with-data', assignments: [{ node: 'n2' }] })
})

t.test('a renamed volume does not follow its service into another group', async (t) => {
  const { deploy } = await splitSite(t)
  const file = SHOP.replace(/^volumes/m, '  store: { image: nginx, volumes: [files:/files] }\nvolumes')
  await deploy(file, { services: { web: copies(2) } })
  const renamed = file.replace('[files:', '[media:').replace('files: }', 'media: { name: shop_files } }')
  await t.rejects(deploy(renamed, { services: { store: on('n2') } }), /would begin empty in the group/)
  await t.resolves(deploy(renamed))
})
