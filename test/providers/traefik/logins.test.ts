import t from 'tap'
import type { Loss } from '../../../agent/contract/forecast.ts'
import { servicesLacking } from '../../../agent/features/traefik/logins/faults.ts'
import { loginForecast } from '../../../agent/features/traefik/logins/forecast.ts'
import { refusedFaults } from '../../../agent/features/traefik/logins/router-faults.ts'
import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import { withTunnels } from '../../../providers/compose/tunnels.ts'
import { wishesWithCalls } from '../../../providers/docker/catalog/called.ts'
import { translate } from '../../../providers/docker/catalog/translate.ts'
import { readContainer } from '../../../providers/docker/engine/container.ts'
import { LOOPBACK_RANGE, parseRange } from '../../../providers/reach/addresses.ts'
import { callsInLabels } from '../../../providers/traefik/logins/calls.ts'
import { readMiddleware } from '../../../providers/traefik/logins/cluster-middlewares.ts'
import { AwayCopies } from '../../../providers/traefik/logins/copies.ts'
import { protect } from '../../../providers/traefik/logins/protect.ts'
import { CLOSED, type LoginFacts } from '../../../providers/traefik/logins/steps.ts'
import { decodeDocument } from '../../../providers/traefik/syntax/strict-decoder.ts'
import { bodyWith } from '../../../providers/traefik/view/additions.ts'
import { FakeCatalog, type InstanceSpec, instance } from './fixtures.ts'
import { viewOf } from './views.ts'

const CALLED = new Map(['shop', 'sso', 'late'].map((project) => [`${project}/login`, new Set([3000])]))
const AUTH = { 'middlewares.auth.forwardauth.address': 'http://login:3000/auth' }
const TUNNELS_ONLY = { tunnelsOnly: { range: parseRange(LOOPBACK_RANGE), suffix: '.any.constellation' } }

/** Returns what the Docker source and the tunnels make of the container `PROJECT/SERVICE`. Labels of Traefik lack `traefik.http.`. */
function container(
  path: string,
  short: Record<string, string> = {},
  spec: InstanceSpec & { hostname?: string; alias?: string } = {},
): CatalogInstance[] {
  const [project, name] = path.split('/')
  const { node = 'n1' } = spec
  const labels = Object.entries(short).map(([key, value]) => [
    key.replace(/^(?!traefik|constellation)/, 'traefik.http.'),
    value,
  ])
  const read = readContainer({
    Id: path,
    Name: `${project}-${name}-1`,
    State: { Status: 'running' },
    Config: {
      Hostname: spec.hostname,
      ExposedPorts: { '80/tcp': {} },
      Labels: {
        ...Object.fromEntries(labels),
        'com.docker.compose.project': project,
        'com.docker.compose.service': name,
      },
    },
    NetworkSettings: { Networks: { default: { IPAddress: '172.18.0.2', Aliases: [spec.alias] } } },
  })
  const options = {
    node,
    address: '10.0.0.1',
    nodeAddress: '10.0.0.1',
    tunnels: true,
    routableNetworks: new Set<string>(),
    lookUp: () => undefined,
    exposeByDefault: false,
    mayRestart: false,
    mayRunOnce: false,
  }
  const { service } = translate(read, options, wishesWithCalls(read, CALLED, false))
  return service
    ? [{ ...instance(spec), service: withTunnels({ ...service, id: `${service.name}@${node}` }, options) }]
    : []
}

function app(
  project: string,
  labels: Record<string, string> = AUTH,
  spec: InstanceSpec = {},
): CatalogInstance[] {
  const router = {
    [`routers.${project}.rule`]: `Host(\`${project}\`)`,
    [`routers.${project}.middlewares`]: 'auth',
  }
  return container(`${project}/web`, { 'traefik.enable': 'true', ...router, ...labels }, spec)
}

/** Returns the answer to a poll. `way` lists what a request to a router passes: the address of each login, or else the name. */
function polled(containers: readonly CatalogInstance[][], more: Partial<LoginFacts> = {}) {
  const catalog = new FakeCatalog(containers.flat())
  const clusterMiddlewares = [...(more.cluster?.keys() ?? [])]
  const document = viewOf(catalog, {
    entryPoints: [],
    domain: 'example.com',
    clusterMiddlewares,
    ...more.options,
  }).current()
  const protection = protect({
    document,
    node: 'n1',
    zone: undefined,
    services: catalog.byService(),
    bindings: new Map(),
    silent: new Set(),
    options: {},
    cluster: new Map(),
    isOnHostNetwork: true,
    ...more,
  })
  const { http } = JSON.parse(
    String(bodyWith(document.body, { routes: { tag: '', value: protection.objects }, certificates: null })),
  )
  const [error] = decodeDocument({ http }, { release: '3.0' }).errors
  if (error) throw new Error(error.message)
  const way = (router = 'shop'): string =>
    (http.routers[router].middlewares ?? [])
      .map((name: string) => http.middlewares[name].forwardAuth?.address ?? name)
      .join()
  return { http, way, protection, problems: document.problems }
}

function urlOf([copy]: readonly CatalogInstance[], path = '/auth'): string {
  const tunnel = copy?.service.tunnels?.find(({ containerPort }) => containerPort === 3000)
  return `http://${tunnel?.address}:${tunnel?.retryPort}${path}`
}

const [OWN, SSO, LATE] = [container('shop/login'), container('sso/login'), container('late/login')]

t.test('a login needs no label or port, and has any name that Compose resolves', async (t) => {
  for (const login of [
    OWN,
    container('shop-login/login', { 'constellation.project.part-of': 'shop' }),
    container('shop/x', {}, { hostname: 'Login' }),
    container('shop/x', { 'traefik.enable': 'false' }, { alias: 'login', node: 'n2' }),
  ])
    for (const options of [{}, TUNNELS_ONLY])
      t.equal(polled([app('shop'), login], { options }).way(), urlOf(login))
  t.same([container('shop/db'), container('shop/login', { 'constellation.enable': 'false' })], [[], []])
  t.equal(
    polled([container('shop/login', { 'routers.x.rule': 'Host(`x`)' })]).http.routers,
    undefined,
    'a call switches on no route',
  )
  t.same(
    callsInLabels({ 'traefik.http.middlewares.a.forwardauth.address': 'http://db:5432' }),
    [],
    'only containers call',
  )
  t.equal(
    polled([app('shop'), OWN], { isOnHostNetwork: false }).way(),
    'http://login:3000/auth',
    'a Traefik in a bridge keeps the name',
  )
})

t.test('the nearest healthy copy is used, and without one the route is closed', async (t) => {
  const far = container('shop/login', {}, { node: 'n2' })
  t.equal(polled([app('shop'), OWN, far], { node: 'n2' }).way(), urlOf(far))
  t.equal(polled([app('shop'), OWN, far], { node: 'n3', silent: new Set(['n1']) }).way(), urlOf(far))
  for (const spec of [{ status: 'critical' }, { alive: false }] as const) {
    const down = container('shop/login', {}, spec)
    t.equal(polled([app('shop'), down, far]).way(), urlOf(far))
    const { way } = polled([app('shop'), down, SSO], { bindings: new Map([['shop/login', 'sso']]) })
    t.same([way(), way('shop.on.n1')], [CLOSED, CLOSED])
  }
  const misled = container('shop/login', {
    'constellation.enable': 'true',
    'constellation.address': '127.0.0.1',
  })
  t.equal(polled([app('shop'), misled]).way(), CLOSED)
  t.equal(
    polled([app('shop')], { options: TUNNELS_ONLY }).way(),
    CLOSED,
    'an unknown name gets no clear text',
  )
})

t.test('no other project takes a login over', async (t) => {
  const bindings = new Map([['shop/login', 'sso']])
  t.equal(polled([app('shop'), LATE]).way(), 'http://login:3000/auth')
  t.equal(polled([app('shop'), SSO, LATE], { bindings }).way(), urlOf(SSO))
  t.equal(polled([app('shop'), LATE], { bindings }).way(), CLOSED)
  t.equal(
    polled([
      app('shop', { 'middlewares.auth.forwardauth.address': 'http://login.sso.project:3000/auth' }),
      OWN,
      SSO,
    ]).way(),
    urlOf(SSO),
  )

  const { inUse } = polled([app('shop', {}), app('sso'), SSO]).protection
  const all = [app('shop', {}), app('sso'), SSO, app('late'), LATE]
  t.same(
    ['shop', 'sso', 'late'].map(polled(all).way),
    [CLOSED, urlOf(SSO), urlOf(LATE)],
    'equal labels mean the login of each project',
  )
  t.equal(polled(all, { bindings: inUse }).way(), urlOf(SSO))
  t.equal(
    polled([app('shop', {}), app('late', { 'middlewares.auth.compress': 'true' })], {
      bindings: inUse,
    }).way(),
    CLOSED,
  )
})

t.test('a router that Traefik would disable stays, and is closed', async (t) => {
  for (const labels of [
    {},
    { 'middlewares.auth.chain.middlewares': 'missing' },
    { 'middlewares.auth.chain.middlewares': 'auth' },
    { 'middlewares.auth.ipallowlist.sourcerange': 'home' },
  ])
    t.equal(polled([app('shop', labels)]).way(), CLOSED, JSON.stringify(labels))
  const { routers } = polled([
    app('shop', {
      'routers.shop.middlewares': 'auth@file',
      'routers.shop.priority': '2',
      'routers.wide.rule': 'Host(`shop`)',
      'routers.wide.priority': '1',
    }),
  ]).http
  t.match(routers, {
    shop: { priority: 2 },
    'shop.closed': { priority: 1, middlewares: [CLOSED] },
    wide: { priority: -1 },
  })
  t.same(polled([app('shop', { 'middlewares.auth.compress': 'true' })]).protection.objects, {})
})

/** An open router for two hosts, and the router `admin` with this rule and a password. Another project has a third host. */
function withAdminRule(rule: string, more: Record<string, string> = {}) {
  const shop = container('shop/web', {
    'traefik.enable': 'true',
    'routers.shop.rule': 'Host(`shop`) || Host(`www.shop`)',
    'routers.shop.priority': '5',
    'routers.admin.rule': rule,
    'routers.admin.middlewares': 'auth',
    'middlewares.auth.basicauth.users': 'ann:hash',
    'middlewares.zip.compress': 'true',
    ...more,
  })
  return polled([
    shop,
    container('blog/web', { 'traefik.enable': 'true', 'routers.blog.rule': 'Host(`blog`)' }),
  ])
}

t.test('a rule that Traefik refuses closes the requests that it was written for', async (t) => {
  const hosts = (names: string): string => `HostRegexp(\`^(?:${names})\\.?$\`)`
  const [shop, admin, all] = [hosts('shop'), 'PathPrefix("/admin")', 'PathPrefix(`/`)']
  for (const [rule, closed] of Object.entries({
    '(Host(`shop`) || Host(`https://www.shop/`)) && PathPrefix(`/admin`)': `((${shop} || ${hosts('www\\.shop')}) && ${admin})`,
    'Host(`app-*.shop`) || Host(`[::1]`)': `(${hosts('app-[^.]*\\.shop')} || ${hosts('::1')})`,
    'Host(`Shop, bücher.shop`)': hosts('shop|xn--bcher-kva\\.shop'),
    'Host(`shop`) || Host(``)': `(${shop} || !${all})`,
    'Host(`shop`) && pathPrefix(`admin`)': `(${shop} && ${admin})`,
    'Host(`shop`) && Headers(`A`, `1`)': `(${shop} && (Header(\`A\`, \`1\`)))`,
    'Host(`shop`) && PathRegexp(`^/(?!public)`)': `(${shop} && ${all})`,
    'Host(`shop`) && !ClientIP(`office`)': `(${shop} && !(!${all}))`,
    'Host(`shop`) & PathPrefix(`/admin`)': shop,
    'Host:shop,www.shop;PathPrefix:/admin': hosts('shop|www\\.shop'),
  })) {
    const { http, way } = withAdminRule(rule)
    const below = { priority: rule.length - 1, middlewares: [CLOSED], service: 'noop@internal' }
    t.same(http.routers['admin.closed'], { ...below, rule: closed, ruleSyntax: 'v3' }, rule)
    t.same([way('admin'), way('shop'), way('blog')], ['auth', '', ''])
  }
  const tls = { 'routers.admin.tls.certresolver': 'own', 'routers.admin.entrypoints': 'websecure' }
  const { entryPoints, tls: left } = withAdminRule('Host(`shop/`)', tls).http.routers['admin.closed']
  t.same([entryPoints, left], [['websecure'], {}], 'no certificate is ordered for a guessed name')
  const sound = 'Host(`shop`) && PathPrefix(`/admin`)'
  t.equal(withAdminRule(sound).http.routers['admin.closed'].rule, sound, 'a sound rule is copied as it is')
})

t.test('a refused rule that tells no host closes its own project, and only if it has a guard', async (t) => {
  for (const rule of [
    'PathRegexp(`(`)',
    'Host(``) && Path(`/admin`)',
    'Host(`shop`) || Methods(`PUT`)',
    '???',
  ]) {
    const { http, way } = withAdminRule(rule)
    t.same([way('shop'), way('blog'), http.routers['admin.closed']], [CLOSED, '', undefined], rule)
  }
  const harmless = { 'routers.admin.middlewares': 'zip' }
  for (const rule of ['???', 'Host(`shop`) && PathRegexp(`(`)'])
    t.same(withAdminRule(rule, harmless).protection.objects, {}, rule)
  t.ok(withAdminRule('Host(`shop/`)', harmless).http.routers['admin.closed'], 'its own requests are closed')
})

t.test('a refused rule is a closed route, unless a setting of Traefik may serve it', async (t) => {
  const faults = (rule: string) => refusedFaults(withAdminRule(rule).protection)
  const finding = { code: 'route-closed', severity: 'fail', seen: /"admin" .* Host takes one name/ }
  t.match(faults('Host(`https://shop`)'), [{ state: 'degraded', finding }])
  t.match(
    faults('Host(`shop`) && Path(`admin`)'),
    [{ state: 'degraded' }],
    'once, for all its per-node hosts',
  )
  t.match(faults('Host(`shop`, `www.shop`)'), [{ state: null, finding: { severity: 'warn' } }])
  t.same(faults('Host(`shop`) && Path(`/admin`)'), [])
})

t.test('a version that adds the login gets no request without it', async (t) => {
  const version = (number: string) => ({
    'constellation.project': 'shop',
    'constellation.project.version': number,
  })
  const old = app('shop', { ...version('1'), 'routers.shop.middlewares': '' })
  const next = (spec: InstanceSpec) =>
    app('shop', { ...AUTH, ...version('2'), 'constellation.canary': '10' }, { node: 'n2', ...spec })
  t.same(['shop', 'shop.on.n2'].map(polled([old, next({}), OWN]).way), [urlOf(OWN), urlOf(OWN)])
  t.equal(polled([old, next({ status: 'critical' }), OWN]).way(), '')
})

t.test('labels that differ by host have the same protection', async (t) => {
  const copies = ['n1', 'n2'].map((node) =>
    app(
      'shop',
      {
        'constellation.project': 'shop',
        'constellation.project.version': node,
        'constellation.project.by-host': 'true',
        'routers.shop.rule': `Host(\`shop\`) || Host(\`${node}\`)`,
        'middlewares.auth.forwardauth.address': `http://login:3000/${node}`,
      },
      { node },
    ),
  )
  const routers = ['shop', 'shop.on.n1', 'shop.on.n2']
  t.same(
    routers.map(polled([...copies, OWN]).way),
    ['/n1', '/n1', '/n2'].map((path) => urlOf(OWN, path)),
  )
  t.same(routers.map(polled(copies, { bindings: new Map([['shop/login', 'shop']]) }).way), [
    CLOSED,
    CLOSED,
    CLOSED,
  ])
  t.same(routers.map(polled(copies, { cluster: new Map([['auth', { compress: {} }]]) }).way), [
    'auth',
    'auth',
    'auth',
  ])
})

t.test('error pages come from a container, and a site works without them', async (t) => {
  const pages = (service: string) =>
    app('shop', {
      ...AUTH,
      'routers.shop.middlewares': 'pages,auth',
      'middlewares.pages.errors.service': service,
    })
  const { http } = polled([pages('login:3000'), OWN])
  t.same(http.services[http.middlewares.pages.errors.service].loadBalancer.servers, [{ url: urlOf(OWN, '') }])
  t.equal(polled([pages('web-shop'), OWN]).way(), `pages,${urlOf(OWN)}`)
  t.equal(
    polled([
      pages('sorry-shop'),
      OWN,
      container('shop/sorry', { 'traefik.enable': 'true' }, { status: 'critical' }),
    ]).way(),
    urlOf(OWN),
  )
  t.equal(polled([pages('nothing'), OWN]).way(), urlOf(OWN))
})

t.test('the middlewares of the cluster', async (t) => {
  const login = { forwardAuth: { address: 'http://login:3000/auth' } }
  const facts = {
    cluster: new Map([
      ['auth', login],
      ['old@file', login],
      ['locked', null],
    ]),
    bindings: new Map([['/login', 'sso']]),
  }
  for (const labels of [
    {},
    { 'middlewares.auth.compress': 'true' },
    { 'routers.shop.middlewares': 'old@file' },
    { 'routers.shop.middlewares': 'auth@docker' },
  ]) {
    const { way, problems } = polled([app('shop', labels), OWN, SSO], facts)
    t.same([way(), problems], [urlOf(SSO), []], JSON.stringify(labels))
  }
  t.equal(polled([app('shop', { 'routers.shop.middlewares': 'locked' })], facts).way(), CLOSED)

  const read = (written: unknown) =>
    readMiddleware(written, {
      entryPoints: [],
      targets: { agents: [], loopbackPorts: [], loopbackNames: [] },
    })
  for (const written of [
    login,
    { compress: {} },
    { basicAuth: { users: ['a:b,c'] } },
    { plugin: { bouncer: { key: 'k', path: '', scenarios: [], codes: [418], on: true } } },
  ])
    t.same(read(written), written)
  t.same(read({ errors: { service: 'pages@file' } }), { errors: { service: 'pages' } })
  t.match(read({ forwardAuth: { adress: 'x' } }), /has no field "adress"/)
  t.match(read({ forwardAuth: { address: 'http://127.0.0.1:9' } }), /loopback/)
  t.match(read({ basicAuth: { users: ['secret'] } }), /^(?!.*secret).*name:hash/)
})

t.test('what-if knows that a route needs its login', async (t) => {
  const login = container('shop/login', { 'constellation.project': 'shop' }, { node: 'n2' })
  const forecast = loginForecast(polled([app('shop'), login]).protection, [{ name: 'shop', record: 'shop' }])
  const leaving = (node: string) => ({ remaining: new Map([[node, {}]]) }) as unknown as Loss
  t.same(await forecast(leaving('n2'), []), [])
  for (const outcome of ['down', 'moves'] as const)
    t.match(await forecast(leaving('n1'), [{ kind: 'project', name: 'shop', outcome, text: '' }]), [
      { kind: 'login', outcome, text: /routes of web-shop/ },
    ])
})

t.test('chains of two versions, and equal chains of two projects', async (t) => {
  const chain = (members: string, address: string) => ({
    'middlewares.auth.chain.middlewares': members,
    'middlewares.zip.compress': 'true',
    'middlewares.sso.forwardauth.address': address,
  })
  const versions = ['zip', 'zip,sso'].map((members, at) =>
    app(
      'shop',
      {
        ...chain(members, 'http://login:3000/auth'),
        'constellation.project': 'shop',
        'constellation.project.version': String(at),
      },
      { node: `n${at}` },
    ),
  )
  t.equal(polled([...versions, OWN]).way(), `zip,${urlOf(OWN)}`)
  const same = chain('sso', 'https://sso.example.com')
  t.equal(polled([app('shop', {}), app('a', same), app('b', same)]).way(), 'https://sso.example.com')
})

t.test('a name that Traefik would resolve wrongly, or not at all', async (t) => {
  t.equal(polled([app('shop')], { wildcardNames: new Set(['login']) }).way(), CLOSED)
  const inBridge = { isOnHostNetwork: false }
  for (const facts of [{ node: 'n2' }, { apart: new Set(['login-shop@n1']) }])
    t.match(polled([app('shop'), OWN], { ...inBridge, ...facts }).protection.users[0]?.steps, [
      { fault: /setup --bridge/ },
    ])
  t.equal(
    polled(
      [app('shop', { 'middlewares.auth.forwardauth.address': 'http://login.sso.project:3000/auth' }), SSO],
      inBridge,
    ).way(),
    'http://login:3000/auth',
  )
})

t.test('a login without a tunnel outlasts a restart of its agent', async (t) => {
  const direct = container(
    'shop/login',
    { 'constellation.enable': 'true', 'constellation.address': '10.0.0.2' },
    { node: 'n2' },
  )
  const [copies, empty] = [new AwayCopies(), new FakeCatalog([]).byService()]
  copies.update(new FakeCatalog([...OWN, ...direct]).byService(), () => true, 0)
  const wayAt = (nowMs: number) =>
    polled([app('shop')], {
      away: copies.update(empty, () => false, nowMs),
      bindings: new Map([['shop/login', 'shop']]),
    }).way()
  t.same([wayAt(19_000), wayAt(20_000)], ['http://10.0.0.2:3000/auth', CLOSED])
})

t.test('the services that lack a removed middleware are named, also behind a chain', async (t) => {
  const apps = [
    app('shop', {}),
    app('wiki', { 'routers.wiki.middlewares': 'both', 'middlewares.both.chain.middlewares': 'auth' }),
    app('blog', { 'routers.blog.middlewares': 'sso@file' }),
  ]
  const [shop, wiki, blog] = apps.flat().map(({ service }) => service.name)
  const { protection } = polled(apps)
  t.same(servicesLacking('auth', protection), [shop, wiki])
  t.same(servicesLacking('sso@file', protection), [blog])
  t.same(servicesLacking('auth', polled([app('shop')]).protection), [], 'labels define it too')
})

t.test("before a name is bound, another project's middleware replaces no guard", async (t) => {
  const other = app('a', { 'middlewares.auth.compress': 'true' }, { node: 'n0' })
  for (const [type, option, value] of [
    ['basicAuth', 'users', 'ann:hash'],
    ['ipAllowList', 'sourcerange', '10.0.0.0/8'],
    ['plugin', 'bouncer.key', 'k'],
  ]) {
    const guarded = app('shop', { [`middlewares.auth.${type}.${option}`]: value })
    const { http, way } = polled([other, guarded, app('wiki', {})])
    t.same([Object.keys(http.middlewares[way()]), way('wiki')], [[type], CLOSED])
  }
  const facts = { guardsInFiles: new Set(['shop/@auth']) }
  t.equal(polled([other, app('shop', {})], facts).way(), CLOSED, 'the defining container has not started')
  t.equal(polled([other, app('shop'), OWN], facts).way(), urlOf(OWN))
  t.equal(
    polled([app('shop', {}), app('sso'), SSO], {
      ...facts,
      bindings: new Map([['shop/@auth', 'sso']]),
    }).way(),
    urlOf(SSO),
    'a bound login serves until the own one starts',
  )
})

const password = (user: string) => ({ 'middlewares.auth.basicauth.users': `${user}:hash` })
const [PAYROLL, SHOP, THIRD] = [
  app('payroll', password('pay')),
  app('shop', password('shop')),
  app('third', {}),
]
const IN_FILES = { guardsInFiles: new Set(['payroll/@auth', 'shop/@auth']) }

/** Returns the users that the route of `third` lets in, or else the names of its middlewares. */
function usersOfThird(others: readonly CatalogInstance[][], facts: Partial<LoginFacts>): string {
  const { http, way } = polled([...others, THIRD], facts)
  return http.middlewares[way('third')].basicAuth?.users.join() ?? way('third')
}

t.test('a borrowed guard stays with its project, and only an identical one stands in', async (t) => {
  const twin = app('shop', password('pay'))
  for (const first of [[PAYROLL], [PAYROLL, twin]]) {
    const facts = { bindings: polled([...first, THIRD]).protection.inUse }
    t.equal(usersOfThird([PAYROLL, SHOP], facts), 'pay:hash')
    t.equal(usersOfThird([SHOP], facts), CLOSED)
    t.equal(usersOfThird([twin], facts), 'pay:hash')
    t.equal(usersOfThird([app('payroll', password('new')), twin], facts), 'new:hash')
  }
  const bindings = polled([PAYROLL, app('third', password('own'))]).protection.inUse
  t.equal(usersOfThird([PAYROLL], { bindings }), CLOSED, 'its own guard has stopped under plain Compose')
  const chain = app('a', { 'middlewares.auth.chain.middlewares': 'zip', 'middlewares.zip.compress': 'true' })
  for (const all of [
    [PAYROLL, twin],
    [chain, THIRD],
  ])
    t.equal(polled(all).protection.inUse.size, 0, 'nothing is stored unless a guard is borrowed')
})

t.test('a stopped project still defines a name that is not bound', async (t) => {
  for (const other of [SHOP, app('shop', { 'middlewares.auth.compress': 'true' })])
    t.equal(usersOfThird([other], IN_FILES), CLOSED)
  const twin = app('shop', password('pay'))
  const bindings = polled([PAYROLL, twin, app('wiki', {})], IN_FILES).protection.inUse
  t.equal(usersOfThird([twin], { ...IN_FILES, bindings }), 'pay:hash')
  const onOlderAgent = app('payroll', { ...password('pay'), 'constellation.project': 'payroll' }).map(
    (each) => {
      const { 'constellation.calls.project': _, ...labels } = each.service.labels ?? {}
      return { ...each, service: { ...each.service, labels } }
    },
  )
  t.equal(usersOfThird([onOlderAgent, twin], IN_FILES), 'pay:hash')
})

t.test('a conflict names its projects, also in the plan of a project that drops its own guard', async (t) => {
  for (const { protection } of [
    polled([PAYROLL, SHOP, THIRD]),
    polled([PAYROLL, SHOP, app('third', password('own'))], { replaced: 'third' }),
  ])
    t.match(protection.users.find(({ name }) => name === 'third')?.steps, [
      { fault: /the project "payroll" and the project "shop"/, isAmbiguous: true },
    ])
})

t.test('a name that was ambiguous does not fall to the guard that remains', async (t) => {
  const bindings = polled([PAYROLL, SHOP, THIRD], IN_FILES).protection.inUse
  const { way, protection } = polled([SHOP, THIRD], { bindings })
  t.equal(way('third'), CLOSED)
  t.match(protection.users.find(({ name }) => name === 'third')?.steps, [{ fault: /unbind payroll/ }])
  t.equal(polled([SHOP, THIRD]).way('third'), 'auth', 'after that command')
  const alike = polled([app('payroll', password('shop')), SHOP, THIRD], { bindings })
  t.match(
    [alike.way('third'), alike.protection.inUse.get('third/@auth')],
    ['auth', 'payroll'],
    'they agree now',
  )
})

t.test('middlewares are in conflict only if one replaces the other', async (t) => {
  t.same(polled([PAYROLL, SHOP]).problems, [])
  t.match(polled([PAYROLL, SHOP, app('shop', password('other'), { node: 'n2' })]).problems, [
    { code: 'conflict', message: /the one of "web-shop@n1"/ },
  ])
  const plain = ['a', 'b'].map((name) => app(name, { 'middlewares.auth.addprefix.prefix': `/${name}` }))
  t.match(polled(plain).problems, [{ code: 'conflict' }])
  t.same(polled(plain, { cluster: new Map([['auth', { compress: {} }]]) }).problems, [])
})
