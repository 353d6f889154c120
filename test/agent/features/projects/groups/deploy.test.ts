import t from 'tap'
import { reconcileGroups } from '../../../../../providers/projects/groups/reconcile.ts'
import { copies, on, SHOP, SPLIT, splitSite } from './site.ts'

const withService = (line: string) => SHOP.replace('  db: { image', `  ${line}\n  db: { image`)
const NEXT = `${SHOP}# next\n`
const groupsIn = (steps: string[]) => steps.map((step) => step.replace(/ n\d/, ''))

t.test('services that share data or a namespace stay together, and the plan says why', async (t) => {
  const { plan } = await splitSite(t)
  t.has((await plan(SHOP, SPLIT)).groups, [
    { name: 'shop', services: ['db', 'migrate'], hosts: ['n1'] },
    { name: 'shop--web', services: ['web'], hosts: ['n1', 'n2', 'n3'] },
  ])
  const sidecar = await plan(withService('vpn: { image: nginx, pid: "service:web" }'), SPLIT)
  t.match(sidecar.groups[1], { services: ['vpn', 'web'], reasons: [/share a namespace/] })
  const refusal = async (...given) => (await plan(...given)).refusals.map(({ message }) => message).join()
  t.match(
    await refusal(withService('dump: { image: nginx, volumes: [db:/db:ro] }'), {
      services: { db: on('n1'), dump: on('n2') },
    }),
    /cannot be placed differently, since .* share the volume "db"/,
  )
  t.match(await refusal(SHOP, { services: { wbe: copies(2) } }), /no service "wbe"/)
  t.match(await refusal(SHOP, { placement: copies(2) }), /--copies web=2/)
  t.match(
    await refusal(`${SHOP}x-constellation: { services: { web: { copies: many, onn: n1 } } }`),
    /"copies" of "web" is wrong.*no option "onn"/,
  )
})

t.test('a version comes to all groups in the order of their dependencies, or to none', async (t) => {
  const { deploy, plan, current, root, settle, record } = await splitSite(t)
  t.same(groupsIn(await deploy(SHOP, SPLIT)), ['shop 1', ...Array(3).fill('shop--web 1')])
  t.same(Object.values(record('shop--web').copyNumbers).sort(), [1, 2, 3])
  for (const flags of [{}, SPLIT]) t.ok((await plan(SHOP, flags)).changesNothing)
  t.same(groupsIn(await deploy(NEXT, {}, /web n. 2/)), ['shop 2', 'shop--web 2', 'shop 1', 'shop--web 1'])
  t.same(current(), ['shop 1', 'shop--web 1'])
  await deploy(NEXT, { strategy: { kind: 'canary', percent: 10 } })
  t.same(current(), ['shop 1', 'shop--web 1'])
  await root('POST /api/v1/projects/shop/promote', {})
  await settle()
  t.same(current(), ['shop 3', 'shop--web 3'])
  await root('POST /api/v1/projects/shop/rollback', {})
  await settle()
  t.same(current(), ['shop 4', 'shop--web 4'])
  t.equal(record('shop--web').versions.at(-1).bundle, record().versions[0].bundle)
})

t.test('a running project is split and joined again, and its data stay in its record', async (t) => {
  const { deploy, current, record } = await splitSite(t)
  await deploy(SHOP, { placement: on('n1') })
  const { homes } = record()
  const split = { services: { web: on('n2') } }
  t.same(groupsIn(await deploy(SHOP, split, /web n2 2/)), [
    'shop null',
    'shop 2',
    'shop--web 2',
    'shop null',
    'shop--web null',
    'shop 1',
  ])
  t.same(current(), ['shop 1'])
  await deploy(SHOP, split)
  t.same(current(), ['shop 3', 'shop--web 3'])
  await deploy(SHOP, { ungroup: true })
  t.same(current(), ['shop 4'])
  t.same(
    [record().homes, record().copyNumbers, record().versions.at(-1).shape],
    [homes, undefined, record().versions[0].shape],
  )
})

t.test('data keep their group, also after a removal', async (t) => {
  const { deploy, plan, root, settle, current } = await splitSite(t)
  const file = withService('store: { image: nginx, volumes: [files:/files] }')
  await deploy(file, { services: { store: on('n2') } })
  await t.rejects(
    deploy(file.replace('files:/files', 'files:/files, db:/db')),
    /data cannot change their group/,
  )
  t.has(await root('DELETE /api/v1/projects/shop--store'), { statusCode: 422 })
  await root('DELETE /api/v1/projects/shop')
  await settle()
  t.same(current(), [])
  t.has((await plan(file)).groups, [{ name: 'shop' }, { name: 'shop--store', services: ['store'] }])
  await deploy(file)
  await root('DELETE /api/v1/projects/shop?volumes=true')
  await settle()
  t.equal((await plan(file)).groups, undefined)
})

t.test('x-constellation applies when it changes, and so undoes no scaling', async (t) => {
  const { deploy, root, record } = await splitSite(t)
  const file = (count: number) => `${SHOP}x-constellation: { services: { web: { copies: ${count} } } }\n`
  await deploy(file(2))
  await root('POST /api/v1/projects/shop--web/scale', copies(3))
  await deploy(`${file(2)}# next`)
  t.has(record('shop--web').placement, copies(3))
  await deploy(file(1))
  t.has(record('shop--web').placement, copies(1))
})

t.test('a copy that fails while its dependency is down is tried again on the same host', async (t) => {
  const { deploy, groups, context, write } = await splitSite(t)
  await deploy(SHOP, { services: { db: on('n1'), web: copies(1) } })
  const { store, clusterOf } = context
  const [before] = groups()[1].assignments
  for (const key of ['shop/n1', `shop--web/${before.node}`])
    await write(store.prefixes.reports + key, { ...store.reports.values.get(key), state: 'failed' })
  const [, web] = reconcileGroups(groups(), () => ({ ...clusterOf(), lasted: () => 10_000, cpu: new Map() }))
  const [after] = web.assignments
  t.same([after.node, after.role, web.setbacks], [before.node, undefined, undefined])
  t.ok(after.generation > before.generation)
})
