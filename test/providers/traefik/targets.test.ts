import { renderTraefik } from '../../../providers/traefik/document/render.ts'
import { explainService } from '../../../providers/traefik/explain.ts'
import { LoopbackNames } from '../../../providers/traefik/targets/loopback-names.ts'
import { standingIn } from '../../../providers/traefik/view/reader.ts'
import { standIns } from '../../../providers/traefik/view/remembered.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { FakeCatalog, type InstanceSpec, instance } from './fixtures.ts'

const ON_LOOPBACK = { port: 8500, address: '127.0.0.1', isEverywhere: false }
const MESH = { port: 7946, address: null, isEverywhere: true }
const RULES = { agents: [ON_LOOPBACK, MESH], loopbackPorts: null, loopbackNames: [] }

const SERVER = 'http.services.s.loadbalancer.server.url'
const AUTH = 'http.middlewares.m.forwardauth.address'
const CHECK = 'http.services.s.loadbalancer.healthcheck'

/** Renders one instance whose HTTP router uses its middleware, if it has one. */
function render(short: Record<string, string>, rules = {}, spec: InstanceSpec & { isContainer?: true } = {}) {
  const labels = Object.fromEntries(Object.entries(short).map(([key, value]) => [`traefik.${key}`, value]))
  if (Object.keys(short).some((key) => key.includes('middlewares.m.')))
    labels['traefik.http.routers.r.middlewares'] = 'm'
  const given = instance({ ...spec, labels })
  const source = { kind: 'docker', id: 'c', name: 'c' }
  const copy = spec.isContainer ? { ...given, service: { ...given.service, source } } : given
  const rendered = renderTraefik(new FakeCatalog([copy]), {
    entryPoints: [],
    targets: { ...RULES, ...rules },
  })
  const { routers } = rendered.counts
  return {
    rendered,
    outcome: `${routers === 0 ? 'no route' : 'route'} ${rendered.problems.map(({ code }) => code)}`.trim(),
  }
}
const outcome = (...args: Parameters<typeof render>) => render(...args).outcome

const SPELLINGS = [
  ...[
    '127.0.0.1',
    '127.1',
    '127.9.9.9',
    '2130706433',
    '0x7f.0.0.1',
    '0177.0.0.1',
    '127.0.0.1.',
    '0.0.0.0',
    '0',
  ],
  ...['[::1]', '[0:0:0:0:0:0:0:1]', '[::]', '[::ffff:127.0.0.1]', '[::ffff:7f00:1]', '[::FFFF:0.0.0.0]'],
  ...['localhost', 'LOCALHOST.', 'a.localhost', '１２７。０。０。１', 'ｌocalhost'],
]

t.test('no spelling of loopback and no name leads to the port of an agent', async (t) => {
  for (const host of [...SPELLINGS, 'rebound.example.com', 'n1']) {
    const outcomes = [
      outcome({ [SERVER]: `http://${host}:8500` }),
      outcome({ [SERVER]: `h2c://${host}:08500/v1` }),
      outcome({ [AUTH]: `HTTP://u:p@10.0.0.9@${host}:8500/v1/snapshot?a=@b` }),
      outcome({ [`${CHECK}.path`]: `//${host}:8500/v1/agent/leave` }),
      outcome({ 'http.middlewares.m.ratelimit.redis.endpoints': `10.0.0.9:6379,${host}:8500` }),
      outcome({ 'http.middlewares.m.plugin.any.deep.url': `https://${host}:8500/x` }),
      outcome({ 'http.middlewares.m.plugin.any.hosts': `10.0.0.9:1, ${host}:8500` }),
    ]
    t.same(new Set(outcomes), new Set(['no route forbidden']), host)
  }
})

t.test('nor does any other field', async (t) => {
  const TCP = { 'tcp.routers.r.rule': 'HostSNI(`*`)' }
  const cases: Record<string, Parameters<typeof render>> = {
    'the address of the service': [{ enable: 'true' }, {}, { address: '127.0.0.1', port: 8500 }],
    'a TCP router': [TCP, {}, { address: 'localhost', port: 8500 }],
    'a UDP router': [{ 'udp.routers.r.entrypoints': 'dns' }, {}, { address: '::1', port: 8500 }],
    'the port of a server': [{ ...TCP, 'tcp.services.s.loadbalancer.server.port': '7946' }],
    'a second server': [
      {
        'http.services.s.loadbalancer.servers[0].url': 'http://10.0.0.9',
        'http.services.s.loadbalancer.servers[1].url': 'http://127.1:8500',
      },
    ],
    'the port of a health check, also used for the servers of others': [
      { ...TCP, 'tcp.services.s.loadbalancer.healthcheck.port': '8500' },
    ],
    'an empty host': [{ [AUTH]: 'http://:8500/' }],
    'a zone': [{ [AUTH]: 'http://[::1%25lo]:8500/' }],
    'a backslash, which ends the host only for browsers': [{ [AUTH]: 'http://10.0.0.9\\@127.0.0.1:8500/' }],
    'a port by name': [{ 'http.middlewares.m.ratelimit.redis.endpoints': 'localhost:fmtp' }],
    'a socket': [{ 'http.middlewares.m.ratelimit.redis.endpoints': '/run/constellation/agent.sock' }],
    'the service of the web UI': [{ 'http.routers.r.service': 'constellation.ui@http' }],
    'that service for error pages': [{ 'http.middlewares.m.errors.service': 'constellation.ui' }],
    'the service for challenges': [{ 'http.services.s.mirroring.service': 'constellation.challenge' }],
  }
  for (const [name, args] of Object.entries(cases)) t.equal(outcome(...args), 'no route forbidden', name)
  const [{ labels }] = explainService(render({ [SERVER]: 'http://127.1:8500' }).rendered, 'web')
  t.match(labels, [{ label: `traefik.${SERVER}`, fate: 'left out', why: /may lead to an agent.*port 8500/ }])
})

t.test('other machines keep the number of an agent’s port, where they cannot be an agent', async (t) => {
  const to = (place: string, ...agents: object[]) => outcome({ [SERVER]: `http://${place}` }, { agents })
  const bound = { port: 8500, address: '10.0.0.2', isEverywhere: false }
  const everywhere = { ...bound, isEverywhere: true }
  t.equal(to('10.0.0.9:8500', ON_LOOPBACK, bound), 'route')
  t.equal(to('[::ffff:a00:2]:8500', bound), 'no route forbidden')
  t.equal(to('172.17.0.1:8500', everywhere), 'no route forbidden', 'another address of that host')
  t.equal(to('10.0.0.1:8500', everywhere), 'route', 'the address of its own node, whose agent is elsewhere')
  const https = { ...everywhere, port: 443 }
  t.equal(outcome({ [SERVER]: 'https://example.com' }, { agents: [https] }), 'route', 'a well-known port')
  t.equal(outcome({ [SERVER]: 'https://10.0.0.2' }, { agents: [https] }), 'no route forbidden')
})

t.test('a container needs consent for other ports on loopback', async (t) => {
  const CONTAINER = { isContainer: true } as const
  const cases: readonly (readonly [Record<string, string>, InstanceSpec?])[] = [
    ...SPELLINGS.map((host) => [{ [SERVER]: `http://${host}:6379` }] as const),
    [{ [SERVER]: 'http://Near.example.com.:6379' }],
    [{ [AUTH]: 'http://127.0.0.1:6379' }],
    [{ 'http.middlewares.m.ratelimit.redis.db': '1' }],
    [
      { 'tcp.routers.r.rule': 'HostSNI(`*`)' },
      { address: '127.0.0.1', port: 6379, own: { 'constellation.address': '127.0.0.1' } },
    ],
  ]
  for (const [labels, spec] of cases) {
    const under = (loopbackPorts: number[] | null, more = {}) =>
      outcome(labels, { loopbackPorts, loopbackNames: ['near.example.com'] }, { ...spec, ...more })
    t.same(
      [
        under([], CONTAINER),
        under([80], CONTAINER),
        under([6379], CONTAINER),
        under(null, CONTAINER),
        under([]),
      ],
      ['no route forbidden', 'no route forbidden', 'route', 'route loopback', 'route'],
      JSON.stringify(labels),
    )
  }
  const strict = { loopbackPorts: [] }
  t.equal(outcome({ [AUTH]: 'http://auth.lan:9091/api' }, strict, CONTAINER), 'route')
  t.equal(outcome({ [AUTH]: 'http://127.99.3.4:8513/api' }, strict, CONTAINER), 'route', 'a tunnel')
  t.equal(
    outcome({ enable: 'true' }, strict, { ...CONTAINER, address: '127.0.0.1' }),
    'route',
    'its own port',
  )
  t.equal(
    outcome({ [SERVER]: 'http://127.0.0.1:8500' }, { loopbackPorts: [8500] }, CONTAINER),
    'no route forbidden',
  )
})

t.test('what was refused does not come back when its container has gone', async (t) => {
  const keysOf = (labels: Record<string, string>) => {
    const [gone] = standIns({ name: 'web', sets: [{ labels, nodes: ['n1'] }] })
    const { declared } = standingIn(gone, { entryPoints: [], targets: { ...RULES, loopbackPorts: [] } })
    return declared.map(({ key }) => key).sort()
  }
  t.same(keysOf({ [`traefik.${AUTH}`]: 'http://127.0.0.1:6379' }), ['http.routers.web', 'http.services.web'])
  t.same(keysOf({ 'traefik.http.services.s.loadbalancer.server.port': '8500' }), [
    'http.routers.web',
    'http.services.s',
  ])
})

t.test('names are looked up before they are used, and again, and stay on loopback', async (t) => {
  const answers = new Map([
    ['near', '::ffff:127.0.0.1'],
    ['far', '10.0.0.9'],
    ['tunnel', '127.99.3.4'],
  ])
  let nowMs = 0
  const resolver = {
    addresses: async (host: string) => {
      if (!answers.has(host)) throw new Error('ENOTFOUND')
      return [{ address: '10.0.0.8' }, { address: answers.get(host) }]
    },
  }
  const names = new LoopbackNames({ clock: { now: () => nowMs }, resolver })
  const all = new Set([...answers.keys(), 'unknown'])
  await names.lookUp(all)
  t.same(names.onLoopback, ['near'])
  answers.set('near', '10.0.0.9').set('far', '127.0.0.1')
  nowMs += 60_000
  await names.lookUp(all)
  await until(() => names.onLoopback.length === 2)
  t.same(names.onLoopback, ['far', 'near'])
  await names.lookUp(new Set(['far']))
  t.same(names.onLoopback, ['far'])
})
