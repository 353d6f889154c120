import t from 'tap'
import { type Certificate, idOf } from '../../../../providers/certificates/certificate.ts'
import {
  type CertificateWishes,
  type OrderPlanInputs,
  planOrders,
} from '../../../../providers/certificates/ordering/plan.ts'
import { DAY_MS } from '../../../../providers/certificates/ordering/timing.ts'

const NOW = 1000 * DAY_MS
const DIRECTORY = 'https://ca.test/directory'
const ZONE = { zones: ['example.com'], domains: ['example.com'] }

function routers(...names: readonly string[]): Pick<CertificateWishes, 'routers'> {
  return {
    routers: names.map((name) => ({
      router: 'r',
      service: 's',
      names: [name],
      isNodeHost: name.includes('.n1.'),
    })),
  }
}

/** Certificates of 90 days, each as its names and its age in days. */
function holding(...all: readonly (readonly [names: string[], ageDays: number, directory?: string])[]) {
  const certificates = all.map(([names, ageDays, directory = null]): Certificate => {
    const notBefore = NOW - ageDays * DAY_MS
    const dates = { notBefore, notAfter: notBefore + 90 * DAY_MS }
    return { id: idOf(names), names, chain: '', fingerprint: '0', issuer: '', directory, ...dates }
  })
  return { certificates: new Map(certificates.map((each) => [each.id, each])) }
}

/** Each wanted certificate as its id, and `due`, `covered` or the code of its refusal. */
function plan(wishes: Partial<CertificateWishes>, inputs: Partial<OrderPlanInputs> = {}): readonly string[] {
  return planOrders({
    wishes: { routers: [], names: [], domains: [], nodeHosts: false, zones: [], gap: null, ...wishes },
    settings: { directory: DIRECTORY, challenge: 'auto' },
    asked: [],
    certificates: new Map(),
    renewals: new Map(),
    keepsFailing: () => false,
    nowMs: NOW,
    ...inputs,
  }).map(({ id, refusal, dueAt }) => `${id} ${refusal?.code ?? (dueAt <= NOW ? 'due' : 'covered')}`)
}

t.test('a name that comes or goes leaves the others as they are', async (t) => {
  const held = holding([['a.example.com'], 1, DIRECTORY], [['c.example.com'], 1, DIRECTORY])
  t.same(plan(routers('b.example.com', 'a.example.com'), held), [
    'a.example.com covered',
    'b.example.com due',
  ])
})

t.test('a wildcard covers one level, and only while it is valid', async (t) => {
  const wishes = routers('example.com', 'a.example.com', 'b.a.example.com')
  t.same(plan(wishes, holding([['*.example.com'], 1])), [
    'a.example.com covered',
    'b.a.example.com due',
    'example.com due',
  ])
  for (const age of [91, -2])
    t.same(plan(routers('a.example.com'), holding([['*.example.com'], age])), ['a.example.com due'])
  t.same(
    plan(routers('a.example.com'), holding([['a.example.com'], -0.001])),
    ['a.example.com covered'],
    'a slow clock',
  )
})

t.test('routers in a zone share the wildcard of their parent', async (t) => {
  const wishes = { ...ZONE, ...routers('example.com', 'a.example.com', 'b.example.com', 'x.y.example.com') }
  t.same(plan(wishes), ['*.example.com due', '*.y.example.com due', 'example.com due'])
  t.same(
    plan({ ...ZONE, ...routers('a.example.com') }, holding([['a.example.com'], 1])),
    ['*.example.com covered'],
    'but not before one of them needs it',
  )
})

t.test('no wildcard is ordered that the settings do not lead to', async (t) => {
  const single = ['a.example.com due']
  const wishes = { ...ZONE, ...routers('a.example.com') }
  t.same(plan(wishes, { settings: { directory: DIRECTORY, challenge: 'http' } }), single)
  t.same(plan({ ...wishes, domains: ['a.example.com'] }), single)
  t.same(plan({ ...ZONE, names: ['a.example.com'] }), single)
  t.same(
    plan({ ...routers('a.example.com'), names: ['*.example.com'] }),
    ['*.example.com due', ...single],
    'no zone',
  )
})

t.test(
  'a wildcard that keeps failing gives way, but not while the cluster has one with time left',
  async (t) => {
    const wishes = { ...ZONE, ...routers('a.example.com') }
    const failing = (age: number) => ({
      keepsFailing: () => true,
      ...holding([['*.example.com'], age, DIRECTORY]),
    })
    t.same(plan(wishes, failing(70)), ['*.example.com due'])
    t.same(plan(wishes, failing(85)), ['a.example.com due'])
  },
)

t.test('hosts of single nodes are ordered only if asked for', async (t) => {
  const wishes = routers('web.n1.example.com')
  t.same([plan(wishes), plan({ ...wishes, nodeHosts: true })], [[], ['web.n1.example.com due']])
})

t.test('labels stay within the domains, and operators need not', async (t) => {
  const wishes = { ...ZONE, ...routers('notexample.com', '*.com.example.org', 'a.example.org') }
  t.same(plan(wishes, { asked: ['a.example.org'] }), [
    '*.com.example.org name-outside-domains',
    'a.example.org due',
    'notexample.com name-outside-domains',
  ])
})

t.test('a private ending is refused only at a public CA', async (t) => {
  const settings = { directory: 'https://acme-v02.api.letsencrypt.org/directory', challenge: 'auto' } as const
  t.same(plan(routers('nas.lan'), { settings }), ['nas.lan name-not-orderable'])
  t.same(plan(routers('nas.lan', '*.lan')), ['*.lan name-not-orderable', 'nas.lan due'])
})

t.test('a name that an operator has imported is renewed also outside the domains', async (t) => {
  const wishes = { ...ZONE, ...routers('old.example.org', 'new.example.org') }
  const refused = 'new.example.org name-outside-domains'
  t.same(plan(wishes, holding([['old.example.org', 'www.example.org'], 70])), [
    refused,
    'old.example.org due',
  ])
  t.same(plan(wishes, holding([['old.example.org'], 70, DIRECTORY])), [refused, 'old.example.org due'])
})
