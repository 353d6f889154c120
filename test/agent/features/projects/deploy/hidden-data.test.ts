import t, { type Test } from 'tap'
import { safety } from '../../../../safety.ts'
import { requestOf, WITH_DB } from '../api/server.ts'
import { on, SHOP, splitSite } from '../groups/site.ts'
import { site } from '../standby/site.ts'

const withMounts = (mounts: string): string => WITH_DB.replace('db:/data', mounts)
const part = (subpath: string): string =>
  withMounts(`{ type: volume, source: db, target: /data, volume: { subpath: ${subpath} } }`)

/** Runs `shop` with its data on n1. */
async function running(t: Test, file: string) {
  const server = await site(t)
  const places = { 'volume:db': { volume: 'shop_db' }, 'folder:data': { path: '/d/shop/data' } }
  await server.run(requestOf(file), { homes: [{ node: 'n1', places }] })
  const finish = () => server.change({ current: server.record().rollout?.to ?? null, rollout: null })
  return { ...server, finish }
}

t.test('other data at the same path are refused, also with --yes', async (t) => {
  for (const [before, after] of [
    [withMounts('./data:/data'), withMounts('./data/db:/data')],
    [part('old'), part('new')],
  ]) {
    const { deploy, record, plan } = await running(t, before)
    t.match(await plan(`# again\n${before}`), { refusals: [], losses: undefined })
    t.match(await deploy('-d --yes', after), { code: 1, err: /projects remove shop`.*no longer sees/s })
    t.equal(record().rollout, null, safety('no service starts on other data'))
  }
})

t.test('a deploy and a rollback that hide data ask first', async (t) => {
  const { deploy, cli, record, finish, plan, root } = await running(t, WITH_DB)
  const moved = withMounts('db:/other')
  t.match((await plan(moved)).losses, [{ key: 'volumes', where: /^compose.yaml:\d/, message: 'at "/data"' }])
  t.match(await deploy('-d', moved), { code: 64, out: /Loses: .*no longer sees the volume "db"/ })
  t.equal(record().rollout, null)
  t.match(await deploy('-d --yes', moved), { code: 0 })
  await finish()
  t.match((await root('POST /api/v1/projects/shop/rollback', {})).json(), { error: { code: 'PRJ_LOSSES' } })
  t.match(await cli('projects rollback shop -d'), { code: 64, err: /at "\/other", .* no longer sees/ })
  t.match(await cli('projects rollback shop -d', 'other\n'), { code: 1 })
  t.equal(record().rollout, null)
  t.match(await cli('projects rollback shop -d', 'shop\n'), { code: 0 })
  t.match(record().rollout, { to: 3 })
})

t.test('a rollback knows the subpaths of both versions', async (t) => {
  const { deploy, cli, finish } = await running(t, part('old'))
  for (const file of [withMounts(''), part('new')]) {
    t.match(await deploy('-d --yes', file), { code: 0 })
    await finish()
  }
  t.match(await cli('projects rollback shop 1 -d --yes'), { code: 1, err: /"new" in the volume "db"/ })
})

t.test('a service that drops a mount as it changes its group asks too', async (t) => {
  const { deploy, plan } = await splitSite(t)
  await deploy(SHOP.replace('image: nginx\n', 'image: nginx\n    volumes: [files:/files]\n'))
  const { losses, refusals } = await plan(SHOP, { services: { web: on('n2') } })
  t.same(refusals, [])
  t.match(losses, [{ message: 'the service "web" no longer sees the volume "files"' }])
})
