import t from 'tap'
import { explainText } from '../../../../agent/features/traefik/cli/explain-text.ts'
import { type RenderOptions, renderTraefik } from '../../../../providers/traefik/document/render.ts'
import { RETRIES } from '../../../../providers/traefik/document/retries.ts'
import { explainService } from '../../../../providers/traefik/explain.ts'
import { FakeCatalog, instance } from '../fixtures.ts'

type Labels = Readonly<Record<string, string>>

const BALANCER = 'traefik.http.services.web.loadbalancer'
const ROUTER = 'traefik.http.routers.web'
const OWN_RETRY = { 'traefik.http.middlewares.again.retry.attempts': '2' }

/** Renders one copy of `web` for each set of labels, on n1 at 10.0.0.1 and so on. */
function render(
  copies: readonly Labels[],
  options: Partial<RenderOptions> = {},
  silent: readonly string[] = [],
) {
  const instances = copies.map((own, at) =>
    instance({
      node: `n${at + 1}`,
      nodeAddress: `10.0.0.${at + 1}`,
      own: { 'traefik.enable': 'true', ...own },
    }),
  )
  const all = { entryPoints: [], retries: true, ...options }
  return renderTraefik(new FakeCatalog(instances), all, { silent: new Set(silent), local: 'n1' })
}

/** The routers and services that name our middleware or transport. */
function additions(copies: readonly Labels[], options: Partial<RenderOptions> = {}): readonly string[] {
  const { body, problems } = render(copies, options)
  const { routers = {}, services } = JSON.parse(body).http
  const objects = Object.entries({ router: routers, service: services }).flatMap(([kind, all]) =>
    Object.keys(all).flatMap((name) =>
      JSON.stringify(all[name]).includes(RETRIES) ? [`${kind} ${name}`] : [],
    ),
  )
  return [...objects, ...problems.filter(({ code }) => code === 'invalid').map(({ message }) => message)]
}

/** The last numbers of the addresses in each load balancer. */
function servers(copies: readonly Labels[], silent: readonly string[], options: Partial<RenderOptions> = {}) {
  const { http, tcp } = JSON.parse(render(copies, options, silent).body)
  const all = Object.entries<{ loadBalancer?: object }>({ ...http.services, ...tcp?.services })
  return Object.fromEntries(
    all.flatMap(([name, { loadBalancer }]) =>
      loadBalancer
        ? [
            [
              name,
              JSON.stringify(loadBalancer)
                .match(/(?<=10\.0\.0\.)\d/g)
                ?.join(''),
            ],
          ]
        : [],
    ),
  )
}

t.test('the retry comes after the middlewares of the labels', (t) => {
  const labels = { [`${ROUTER}.middlewares`]: 'login@file' }
  const { body, problems } = render([labels, labels], { release: '3.0' })
  const { routers, middlewares, serversTransports } = JSON.parse(body).http
  t.same(routers.web.middlewares, ['login@file', RETRIES])
  t.same(middlewares[RETRIES], { retry: { attempts: 10, initialInterval: '10ms' } })
  t.same(Object.keys(serversTransports), [RETRIES])
  t.same(problems, [])
  t.end()
})

t.test('without the setting, neither silence nor the label changes a byte', (t) => {
  const server = (at: number) => `{"url":"http://10.0.0.${at}:8080"}`
  t.equal(
    render([{ 'constellation.retries': 'true' }, {}], { retries: false }, ['n2']).body,
    '{"http":{"middlewares":{"constellation-noop":{"headers":{"customRequestHeaders":{"X-Constellation":"1"}}}},' +
      '"routers":{"web":{"rule":"Host(`web`)","service":"web"}},' +
      `"services":{"web":{"loadBalancer":{"servers":[${server(1)},${server(2)}]}}}}}`,
  )
  t.end()
})

t.test('labels have the last word', (t) => {
  const [both, retry, transport] = [['router web', 'service web'], ['router web'], ['service web']]
  const cases: readonly (readonly [Labels, readonly string[]])[] = [
    [{}, both],
    [{ [`${BALANCER}.server.scheme`]: 'h2c' }, both],
    [{ [`${BALANCER}.sticky.cookie`]: 'true' }, both],
    [{ 'constellation.retries': 'false' }, []],
    [{ ...OWN_RETRY, [`${ROUTER}.middlewares`]: 'again@docker' }, transport],
    [
      {
        ...OWN_RETRY,
        [`${ROUTER}.middlewares`]: 'all',
        'traefik.http.middlewares.all.chain.middlewares': 'again',
      },
      transport,
    ],
    [
      { ...OWN_RETRY, 'traefik.http.routers.top.middlewares': 'again', [`${ROUTER}.parentrefs`]: 'top' },
      transport,
    ],
    [{ 'traefik.http.routers.top.rule': 'Host(`a`)', [`${ROUTER}.parentrefs`]: 'top' }, both],
    [{ [`${BALANCER}.serverstransport`]: 'mine@file' }, retry],
    [{ [`${BALANCER}.healthcheck.path`]: '/' }, retry],
    [{ [`${BALANCER}.passivehealthcheck.maxfailedattempts`]: '3' }, retry],
    [{ [`${BALANCER}.server.scheme`]: 'https' }, retry],
    [{ [`${ROUTER}.service`]: 'api@internal' }, []],
    [{ [`${BALANCER}.server.port`]: '80', 'traefik.http.services.web.middlewares': 'buffer@file' }, []],
    [{ 'traefik.http.services.web.weighted.services[0].name': 'web' }, []],
  ]
  for (const [labels, expected] of cases)
    t.same(additions([labels, labels]), expected, JSON.stringify(labels))
  t.same(additions([{}, { 'constellation.retries': 'false' }], { domain: 'a.org' }), [], 'one copy is enough')
  t.end()
})

t.test('something is added only where another server can take over', (t) => {
  const at = (url: string) => ({ [`${BALANCER}.server.url`]: url })
  t.same(additions([{}]), [])
  t.same(additions([{}, { 'constellation.tier': '1' }]), [])
  t.same(additions([{}, { 'constellation.canary': '5' }]), [
    'router web',
    'service web.canary',
    'service web.stable',
  ])
  t.same(additions([{}, {}], { domain: 'a.org' }), ['router web', 'service web'])
  t.same(additions([at('http://[fd00::1]:80'), at('http://10.0.0.9/a')]), ['router web', 'service web'])
  t.same(additions([at('http://nas.lan'), at('http://10.0.0.9')]), ['router web'])
  t.end()
})

t.test('no request passes twice through a service that reads its body', (t) => {
  const mirrored = [{}, {}, { 'constellation.mirror': '20' }]
  t.same(additions(mirrored, { release: '3.6' }), [])
  t.same(additions(mirrored), ['service web.live'])
  t.same(JSON.parse(render(mirrored).body).http.services['web.live'].middlewares, [RETRIES])
  t.same(additions([{ 'constellation.failover': '502' }, {}, { 'constellation.tier': '1' }]), [])
  t.end()
})

t.test('a silent host is left out while another copy of its kind answers', (t) => {
  const tcp = { 'traefik.tcp.routers.web.rule': 'HostSNI(`*`)' }
  const [standby, canary] = [{ 'constellation.tier': '1' }, { 'constellation.canary': '5' }]
  const local = { 'constellation.local-first': 'true' }
  t.same(servers([{}, {}, {}], ['n2']), { web: '13' })
  t.same(servers([tcp, tcp], ['n2']), { web: '1' })
  t.same(servers([local, local], ['n2']), { web: '1' })
  t.same(servers([{}, {}], ['n1', 'n2']), { web: '12' }, 'never the last')
  t.same(servers([{}, { 'constellation.weight': '0' }], ['n1']), { web: '1' })
  t.same(servers([{}, standby], ['n1']), { web: '1' }, 'no standby is woken')
  t.same(servers([{}, canary], ['n1']), { 'web.canary': '2', 'web.stable': '1' })
  t.same(servers([{}, {}], ['n2'], { domain: 'a.org' }), { web: '1', 'web.on.n1': '1', 'web.on.n2': '2' })
  t.same(servers([{ 'constellation.retries': 'false' }, {}], ['n2']), { web: '12' })
  t.end()
})

t.test('explain tells what was added, and why not', (t) => {
  const lines = (...args: Parameters<typeof render>) =>
    explainText({ counts: {}, instances: explainService(render(...args), 'web').slice(0, 1) }).filter(
      (line) => /^( {2}a|web)/.test(line),
    )
  const head = 'web on n1, web: in the document'
  const retry = '  added   http.routers.web: up to 10 attempts to connect'
  t.same(lines([{}, { 'constellation.canary': '5' }]), [
    head,
    retry,
    "  added   http.services.web.stable: dial timeout 400ms, in place of Traefik's static serversTransport",
  ])
  t.same(lines([{}]), [
    head,
    '  as is   http.routers.web: no retry: there is no other server',
    '  as is   http.services.web: no dial timeout: there is no other server',
  ])
  t.same(lines([{ 'constellation.retries': 'false' }]), [
    head,
    '  as is   http.routers.web: no retry: constellation.retries says so',
    '  as is   http.services.web: no dial timeout: constellation.retries says so',
  ])
  t.same(lines([{}, {}, {}], {}, ['n1']), [
    'web on n1, web: not in the document: its node does not answer, and another copy does',
    retry,
  ])
  t.same(lines([{}, {}], { retries: false }), [head])
  t.end()
})
