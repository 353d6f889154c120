import t from 'tap'
import { requestOf } from '../api/server.ts'
import { site } from '../standby/site.ts'

const fileOf = (source: string): string =>
  JSON.stringify({ services: { db: { image: 'postgres', volumes: [`${source}:/a`] } } })
const QUIET = { id: 'x', refusals: [], refusalsHere: [], notes: [], moves: [], inPool: [], takesOver: [] }
const filledFolders = [{ key: 'folder:pg16', where: '', message: 'it has files here', remedy: '' }]
const pool = {
  ...{ pool: 'shop.main.old', node: 'n1', epoch: 4, base: null, newestAtMs: 1000 },
  places: { 'folder:pg15': { path: '/pool/live/folders/pg15' } },
}

t.test('a folder that is new to the pool of a removed project is copied into it', async (t) => {
  const { plan, put, world, record } = await site(t)
  const places = { 'folder:pg16': { path: '/u/shop/pg16' } }
  const more = { folder: '/u/shop', filledFolders }
  world.survey = { pool, homes: [{ node: 'n2', places }] }
  t.match((await plan(fileOf('./pg16'), { folder: '/u/shop' })).refusals, [{ message: /other data on n2/ }])
  world.survey = { pool, homes: [{ node: 'n1', places: { 'folder:pg15': { path: '/u/shop/pg15' } } }] }
  t.match((await plan(fileOf('./pg15'), { folder: '/u/shop' })).refusals, [{ message: /other data on n1/ }])
  world.survey = { pool, homes: [{ node: 'n1', places }] }
  t.same((await plan(fileOf('./pg16'), { ...more, standby: { isWanted: false } })).refusals, [])
  await put(requestOf(fileOf('./pg16'), more))
  t.match(record(), { homes: [{ node: 'n1', brings: places }], standby: { pool: pool.pool } })
})

t.test('the same files from a moved folder change the places, and the host starts again', async (t) => {
  const { run, put, record, change, context } = await site(t)
  const homeAt = (folder: string) => [{ node: 'n1', places: { 'folder:data': { path: `${folder}/data` } } }]
  await run(requestOf(fileOf('./data'), { folder: '/u/blog' }), { homes: homeAt('/u/blog') })
  await change({ assignments: [{ node: 'n1', generation: 7, version: 1, beside: null, prepare: [1] }] })
  const moves = [{ from: '/u/blog', to: '/u/site' }]
  context.accounts.folderVerdict = async () => ({ ...QUIET, moves })
  await put(requestOf(fileOf('./data'), { folder: '/u/site' }))
  t.match(record(), {
    homes: homeAt('/u/site'),
    folders: { n1: '/u/site' },
    movedFolders: { n1: moves },
    rollout: null,
  })
  t.ok(record().assignments[0].generation > 7)
})

t.test('a host that cannot tell whose data it has found does not get them adopted', async (t) => {
  const { plan, world, context } = await site(t)
  world.survey = { homes: [{ node: 'n1', places: { 'folder:data': { path: '/u/trial/data' } } }] }
  context.accounts.folderVerdict = () => Promise.reject(new Error('no room'))
  t.match((await plan(fileOf('./data'), { folder: '/u/trial' })).refusals, [
    { message: /unknown whose data.*no room/ },
  ])
})
