import t from 'tap'
import { parse } from 'yaml'
import { importProject } from '../../../providers/compose/import.ts'
import { lintProject } from '../../../providers/compose/lint.ts'
import { loadProject } from '../../../providers/compose/project.ts'

const run = async (yaml: string) => {
  const read = async (path: string) => (path === 'shop/compose.yaml' ? yaml : null)
  const project = await loadProject(['shop/compose.yaml'], { read, env: {} })
  const report = lintProject(project, {
    node: 'n1',
    address: '10.0.0.1',
    exposeByDefault: true,
    routableNetworks: new Set(),
    mayRestart: false,
    mayRunOnce: false,
    traefik: null,
  })
  return importProject(report)
}

t.test('ports of containers become those of the host, also in labels', async (t) => {
  const { yaml, names, notes } = await run(`
services:
  web:
    ports: ["8080:80", "9443:443"]
    healthcheck: { test: [CMD, curl, -fs, "http://localhost/health?full=1"], interval: 5s, timeout: 2s }
    labels:
      traefik.http.routers.web.rule: Host(\`web.example.com\`)
      traefik.http.services.web.loadbalancer.server.port: "80"
      traefik.http.services.tls.loadbalancer.servers[0].port: "443"
      traefik.tcp.services.gone.loadbalancer.server.port: "1"
      constellation.port: "80"
      constellation.tier: "1"
      constellation.tags: a,b
      constellation.meta.team: x
      constellation.restart: on-unhealthy`)
  t.same(names, ['web-shop'])
  t.match(yaml, /^# Services of the Compose project shop\.\n\nservices:\n {2}# shop\/compose\.yaml:3\n/)
  t.same(parse(yaml), {
    services: [
      {
        name: 'web-shop',
        id: 'web-shop',
        port: 8080,
        tags: ['a', 'b'],
        meta: { team: 'x' },
        labels: {
          'constellation.tier': '1',
          'traefik.http.routers.web.rule': 'Host(`web.example.com`)',
          'traefik.http.services.tls.loadbalancer.servers[0].port': '9443',
          'traefik.http.services.web.loadbalancer.server.port': '8080',
        },
        checks: [
          {
            name: '/health?full=1 answers',
            http: 'http://127.0.0.1:8080/health?full=1',
            interval: '5s',
            timeout: '2s',
          },
        ],
      },
    ],
  })
  t.match(notes, [
    'web: only an agent that watches the engine acts on constellation.restart',
    /^web: traefik\.tcp\.services\.gone\.loadbalancer\.server\.port=1 is left out: there is no such port/,
  ])
})

t.test('what cannot be taken over is said', async (t) => {
  const { yaml, names, notes } = await run(`
services:
  a: { ports: ["80"] }
  b: { expose: [80] }
  c: { image: x }
  d: { ports: ["1000-1010:80"] }
  e: { ports: ["81:80"], labels: [constellation.enable=false] }
  f: { ports: ["82:80"], scale: 2, healthcheck: { test: "/bin/am-i-well" } }
  g: { ports: ["53:53/udp"], healthcheck: { test: "curl http://localhost/" } }
  h: { ports: ["84:80"], healthcheck: { disable: true } }`)
  t.same(names, ['f-shop', 'g-shop', 'h-shop'])
  t.match(notes, [
    /^a is left out: Docker chooses its port 80 at each start/,
    /^b is left out: port 80\/tcp is not published/,
    /^c is left out: no port of it is published/,
    /^d is left out: Docker chooses its port 80/,
    /^e is left out: its labels say so/,
    /^f has 2 copies, of which one is taken over/,
    /^f: its health check \(\/bin\/am-i-well\) cannot be run from outside; port 82 is checked instead/,
  ])
  t.match(parse(yaml), {
    services: [
      { checks: [{ tcp: '127.0.0.1:82', interval: '30s', timeout: '10s' }] },
      { name: 'g-shop', checks: undefined },
      { name: 'h-shop', checks: undefined },
    ],
  })
  t.notMatch(yaml, /udp|curl/)
})

t.test('a health check keeps its options, or it is said what is lost', async (t) => {
  const { yaml, notes } = await run(`
services:
  a:
    ports: ["81:8443"]
    healthcheck: { test: [CMD, curl, -kfs, -m, "3", -H, "Host: a.example", "https://localhost:8443/x"], retries: 3 }
  b: { ports: ["82:80"], healthcheck: { test: "curl -s http://localhost/ || exit 1", timeout: 5s } }
  c: { ports: ["83:80"], healthcheck: { test: "curl -f -m 60 -X POST -d a=1 http://localhost/", timeout: 1m30s } }
  d: { ports: ["84:443"], healthcheck: { test: "curl -f https://localhost/" } }`)
  const { services } = parse(yaml) as { services: { checks: unknown[] }[] }
  t.same(
    services.map(({ checks }) => checks[0]),
    [
      {
        name: '/x answers',
        http: 'https://127.0.0.1:81/x',
        header: { Host: ['a.example'] },
        tls_skip_verify: true,
        interval: '30s',
        timeout: '3s',
        failures_before_critical: 3,
      },
      { name: 'port 82 answers', tcp: '127.0.0.1:82', interval: '30s', timeout: '5s' },
      {
        name: '/ answers',
        http: 'http://127.0.0.1:83/',
        method: 'POST',
        header: { 'Content-Type': ['application/x-www-form-urlencoded'] },
        body: 'a=1',
        interval: '30s',
        timeout: '60s',
      },
      {
        name: '/ answers',
        http: 'https://127.0.0.1:84/',
        tls_skip_verify: true,
        interval: '30s',
        timeout: '10s',
      },
    ],
  )
  t.match(notes, [
    /^b: its health check \(curl\) becomes one that port 82 answers: without -f any answer is good enough/,
    /^d: its health check \(.*\) is taken over in part: the certificate is not verified from outside$/,
  ])
})

t.test('a check asks the address on which its port is published, and no note has a password', async (t) => {
  const { yaml, notes } = await run(`
services:
  a:
    ports: ["10.0.0.1:81:80"]
    labels: { constellation.enable: true, constellation.run-once: true, constellation.meta.version: 1.10 }
    healthcheck: { test: "curl -u me:secret localhost" }`)
  t.match(parse(yaml).services, [{ meta: { version: '1.10' }, checks: [{ tcp: '10.0.0.1:81' }] }])
  t.same(notes, [
    'a: only an agent that watches the engine acts on constellation.run-once',
    'a: its health check (curl) becomes one that port 81 answers: without -f any answer is good enough for it',
  ])
})

t.test('a tunnel leads to a port that is published on loopback', async (t) => {
  const { yaml, notes } = await run(`
services:
  db: { ports: ["127.0.0.1:15432:5432"], labels: { constellation.tunnel: "5432" } }
  cache: { labels: { constellation.tunnel: "6379" } }`)
  t.match(parse(yaml).services, [
    {
      address: '127.0.0.1',
      port: 15432,
      labels: { 'constellation.tunnel': '15432' },
      checks: [{ tcp: '127.0.0.1:15432' }],
    },
  ])
  t.match(notes, [/cache is left out: .* needs port 6379.tcp on its host/])
})
