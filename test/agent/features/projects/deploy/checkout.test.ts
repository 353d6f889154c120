import t from 'tap'
import { withoutCheckout } from '../../../../../agent/features/projects/data/checkout.ts'

const CONF = { 'folder:conf': { path: '/srv/shop/conf' } }
const IN_POOL = { node: 'n1', places: { 'folder:conf': { path: '/pool/folders/conf' } } }
const OFFERED = { key: 'folder:conf', files: [{ path: 'app.ini' }], skipped: [], isConfiguration: true }

/** The hosts that still count as having data, when n1 deploys /srv/shop and has `CONF`. */
function hostsWithData(survey, request = {}, on = undefined) {
  const { homes } = withoutCheckout(
    { homes: [{ node: 'n1', places: CONF }], ...survey },
    { folder: '/srv/shop', filledFolders: [OFFERED], writableFolders: [OFFERED], ...request },
    on,
    'n1',
  )
  return homes.map(({ node }) => node)
}

t.test(
  'a folder that the pool has is a checkout, even if the project has used other data there',
  async (t) => {
    t.same(hostsWithData({ pool: IN_POOL }), [])
    t.same(
      hostsWithData({ pool: { node: 'n1', places: {} }, withNewFolders: ['n1'] }),
      ['n1'],
      'new to the pool',
    )
  },
)

t.test('a folder that may hold data stays in the survey', async (t) => {
  for (const request of [
    { writableFolders: [{ ...OFFERED, skipped: ['uploads'] }] },
    { writableFolders: [{ ...OFFERED, isConfiguration: false }] },
    { writableFolders: [] },
    { writableFolders: undefined, filledFolders: undefined },
    { folder: '/srv/copy-of-shop' },
  ])
    t.same(hostsWithData({ pool: IN_POOL }, request), ['n1'], JSON.stringify(request))
  const homes = [{ node: 'n1', places: { 'folder:../data': { path: '/srv/data' } } }]
  t.same(hostsWithData({ homes, pool: homes[0] }), ['n1'], 'a request lists no folder outside the project')
})

t.test('without a pool, only an unused folder on a host that the project avoids is a checkout', async (t) => {
  const [isNew, on] = [{ withNewFolders: ['n1'] }, (node) => ({ kind: 'nodes', nodes: [node] })]
  t.same(hostsWithData(isNew, {}, on('n2')), [])
  t.same(hostsWithData(isNew, {}, on('n1')), ['n1'])
  t.same(hostsWithData(isNew), ['n1'])
  t.same(hostsWithData({}, {}, on('n2')), ['n1'])
})
