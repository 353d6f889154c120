import t from 'tap'
import { renderContributions } from '../../../../providers/traefik/document/render.ts'
import { RenderCache } from '../../../../providers/traefik/document/render-cache.ts'
import { explainService } from '../../../../providers/traefik/explain.ts'
import { contributionOf } from '../../../../providers/traefik/instance/contribution.ts'
import { objectAt } from '../../../../providers/traefik/syntax/json.ts'
import { standIns } from '../../../../providers/traefik/view/remembered.ts'
import { instance } from '../fixtures.ts'
import { renderHttp, tagged } from '../short-labels.ts'

const ON = { entryPoints: [], resolvers: ['constellation', 'le'] }
const OURS = 'routers.web.tls.certresolver=constellation'
const web = (rule: string, ...more: string[]) => tagged([`routers.web.rule=${rule}`, OURS, ...more])
const namesOf = (rule: string, ...more: string[]) =>
  renderHttp([web(rule, ...more)], ON).ordered.map(({ names }) => names)

t.test('the resolvers of the cluster leave the document, and others stay', async (t) => {
  const specs = ['constellation', 'le', 'other'].map((resolver) =>
    tagged(
      [
        `routers.${resolver}.rule=Host(\`${resolver}.example.com\`)`,
        `routers.${resolver}.tls.certresolver=${resolver}`,
      ],
      { service: `of-${resolver}` },
    ),
  )
  const { http, ordered, problems } = renderHttp(specs, ON)
  t.same(http.routers.constellation.tls, {})
  t.same(http.routers.le.tls, {})
  t.same(http.routers.other.tls, { certResolver: 'other' })
  t.same(ordered, [
    {
      router: 'constellation',
      service: 'of-constellation',
      names: ['constellation.example.com'],
      isNodeHost: false,
    },
    { router: 'le', service: 'of-le', names: ['le.example.com'], isNodeHost: false },
  ])
  t.same(problems, [])
  t.same(
    renderHttp([web('Host(`a.example.com`)', 'routers.web.tls.options=modern@file')], ON).http.routers.web
      .tls,
    {
      options: 'modern@file',
    },
  )
})

t.test('while ordering is off, only the explanation of the label tells of it', async (t) => {
  const why = (rendered: ReturnType<typeof renderHttp>) =>
    explainService(rendered, 'web')[0]?.labels.find(({ label }) => label.endsWith('certresolver'))?.why
  const off = renderHttp([web('Host(`a.example.com`)')])
  t.same(off.http.routers.web.tls, { certResolver: 'constellation' })
  t.same([off.ordered, off.problems], [[], []])
  t.match(why(off), /^certificates.email is not set/)
  t.equal(why(renderHttp([web('Host(`a.example.com`)')], ON)), 'it asks the cluster for a.example.com')
})

t.test('the names are the hosts that the rule asks for', async (t) => {
  t.same(namesOf('(Host(`B.example.com.`) || host("a.example.com")) && PathPrefix(`/x`)'), [
    ['b.example.com', 'a.example.com'],
  ])
  t.same(namesOf('Host(`a.example.com`) || (PathPrefix(`/x`) && !Host(`b.example.com`))'), [
    ['a.example.com'],
  ])
  t.same(namesOf('!(!Host(`a.example.com`) || Host(`b.example.com`))'), [['a.example.com']])
  t.same(namesOf('Host(`a.example.com`, `b.example.com`)', 'routers.web.rulesyntax=v2'), [
    ['a.example.com', 'b.example.com'],
  ])
  t.same(namesOf('Host(`*.example.com`) || Host(`localhost`) || Host(`10.0.0.1`)'), [['*.example.com']])
})

t.test('each entry of tls.domains is a certificate, in place of the rule', async (t) => {
  const domains = [
    'routers.web.tls.domains[0].main=example.com',
    'routers.web.tls.domains[0].sans=*.example.com,example.com',
    'routers.web.tls.domains[1].main=*.Bücher.example',
  ]
  t.same(namesOf('Host(`a.example.org`)', ...domains), [
    ['example.com', '*.example.com'],
    ['*.xn--bcher-kva.example'],
  ])
})

t.test('a router without a usable name is a problem', async (t) => {
  for (const rule of [
    'PathPrefix(`/`)',
    'HostRegexp(`.+`)',
    'Host(`web`)',
    '!Host(`a.example.com`)',
    'Host(`a_b.example.com`)',
  ]) {
    const { ordered, problems, http } = renderHttp([web(rule)], ON)
    t.same([ordered, http.routers.web.tls], [[], {}], rule)
    t.match(problems, [
      { code: 'doubt', label: `traefik.http.routers.web.tls.certresolver`, message: /orders nothing/ },
    ])
  }
  for (const bad of ['example.com/x', 'a.*.example.com', '%61.example.com', '0x7f.1', 'example.com:443']) {
    const domains = [`routers.web.tls.domains[0].main=${bad}`, 'routers.web.tls.domains[0].sans=example.org']
    const { ordered, problems } = renderHttp([web('Host(`a.example.com`)', ...domains)], ON)
    t.match(ordered, [{ names: ['example.org'] }], bad)
    t.ok(problems[0]?.message.includes(`orders nothing for "${bad}"`), bad)
  }
  t.match(renderHttp([web('Host(')], ON).problems, [{ code: 'refused' }], 'a broken rule is told once')
})

t.test('TCP routers ask too', async (t) => {
  const tags = [
    'traefik.tcp.routers.db.rule=HostSNI(`db.example.com`)',
    'traefik.tcp.routers.db.tls.certresolver=le',
  ]
  const { body, ordered } = renderHttp([{ service: 'db', tags }], ON)
  t.same(JSON.parse(body).tcp.routers.db.tls, {})
  t.match(ordered, [{ router: 'db', names: ['db.example.com'] }])
})

t.test(
  'the setting names the resolver, and the routers of single nodes ask for their own host',
  async (t) => {
    const options = { ...ON, domain: 'example.com', certResolver: 'constellation', retries: true }
    const specs = ['n1', 'n2'].map((node, at) =>
      tagged(['routers.web.tls.domains[0].main=*.example.com'], { node, nodeAddress: `10.0.0.${at + 1}` }),
    )
    const { body, ordered } = renderHttp(specs, options)
    t.notMatch(body, /certResolver/)
    t.match(ordered, [
      { router: 'web', names: ['*.example.com'], isNodeHost: false },
      { router: 'web.on.n1', names: ['web.n1.example.com'], isNodeHost: true },
      { router: 'web.on.n2', names: ['web.n2.example.com'], isNodeHost: true },
    ])
  },
)

t.test('a service that has gone keeps asking while its routers stay', async (t) => {
  const labels = {
    'traefik.http.routers.web.rule': 'Host(`a.example.com`)',
    'traefik.http.routers.web.tls.certresolver': 'le',
  }
  const gone = standIns({ name: 'web', sets: [{ labels, nodes: ['n1'] }] })
  const { body, ordered } = renderContributions(
    gone.map((each) => ({ ...contributionOf(each, ON), gone: true })),
    ON,
  )
  t.notMatch(body, /certResolver/)
  t.match(ordered, [{ service: 'web', names: ['a.example.com'] }])
})

t.test('an unchanged router is not made again', async (t) => {
  const cache = new RenderCache()
  const first = contributionOf(instance(web('Host(`a.example.com`)')), ON)
  const other = contributionOf(instance({ service: 'other', tags: ['traefik.enable=true'] }), ON)
  const [before, after] = [[first], [first, other]].map((given) => renderContributions(given, ON, { cache }))
  t.equal(
    objectAt(after?.trace.document, 'http', 'routers', 'web'),
    objectAt(before?.trace.document, 'http', 'routers', 'web'),
  )
  t.match(after?.ordered, [{ router: 'web' }])
})

t.test('a resolver that is nearly ours is a problem', async (t) => {
  const naming = (resolver: string) =>
    renderHttp(
      [tagged(['routers.web.rule=Host(`a.example.com`)', `routers.web.tls.certresolver=${resolver}`])],
      ON,
    )
  for (const resolver of ['constelation', 'Constellation'])
    t.match(naming(resolver).problems, [{ code: 'doubt', message: /did you mean "constellation"/ }])
  for (const resolver of ['letsencrypt', 'le2']) t.same(naming(resolver).problems, [])
})
