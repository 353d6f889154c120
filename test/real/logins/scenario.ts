import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Finding } from '../../../agent/findings/finding.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { startTraefik, visit, whileVisiting } from '../certificates/http-01/traefik.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'

t.setTimeout(300_000)
const PATIENT = { within: 30_000 }
const BASE = { image: 'localhost/bb:1', stop_signal: 'SIGKILL' }
/** The password of each login is the name of its project. */
const loginOf = (password: string, more: object = {}) => ({
  ...BASE,
  command: ['sh', '-c', `echo /:ann:${password} >/conf; exec httpd -f -p 3000 -c /conf -h /www`],
  ...more,
})
const siteOf = (text: string, labels: readonly string[] = []) => ({
  ...BASE,
  command: [
    'sh',
    '-c',
    `for f in index.html admin; do printf ${text} >/www/$$f; done; exec httpd -f -h /www`,
  ],
  expose: [80],
  labels: labels.length === 0 ? [] : ['traefik.enable=true', ...labels.map((each) => `traefik.http.${each}`)],
})
/** An open router for a host, and one with middlewares for its /admin. */
const routers = (name: string, middlewares: string): readonly string[] => [
  `routers.${name}.rule=Host(\`${name}.test\`)`,
  `routers.${name}-admin.rule=Host(\`${name}.test\`) && Path(\`/admin\`)`,
  `routers.${name}-admin.middlewares=${middlewares}`,
]
const ask = (url: string, password = 'wrong'): Promise<string> =>
  visit(`http://${url}`, { auth: `ann:${password}` })

await t.test(
  'the real Traefik calls a login and an error page by the names of their services',
  { timeout: 290_000 },
  async (t) => {
    const engine = new RealEngine('docker')
    t.teardown(() => engine.close())
    const cluster = await Cluster.create(t)
    await cluster.addFounders(['n1'], (name) => ({
      env: {
        CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
        CONSTELLATION_PROVIDERS_REACH_TUNNELS_ONLY: 'true',
        CONSTELLATION_PROVIDERS_TRAEFIK_RETRIES: 'true',
        CONSTELLATION_PROVIDERS_TRAEFIK_GRACE: '2s',
        CONSTELLATION_PROVIDERS_TRAEFIK_DOMAIN: 'example.test',
        ...engine.projectsEnv(),
      },
    }))
    await Promise.all([engine.start().then(() => engine.load()), cluster.start()])
    const n1 = cluster.agent('n1')
    await until(async () => (await n1.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1, {
      within: 60_000,
    })
    const traefik = await startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik?wait=4s`, {
      flags: ['--providers.http.headers.X-Constellation-Providers=http'],
      timeoutMs: 290_000,
    })
    const cli = async (line: string): Promise<string> => {
      const env = { CONSTELLATION_HTTP_ADDR: `unix://${n1.dataDir}.sock`, DOCKER_CONFIG: engine.folder }
      const { out, err } = await runInProcess(line.trim().split(' '), { env })
      return out + err
    }
    const written = (name: string, content: object): string => {
      mkdirSync(join(engine.folder, name), { recursive: true })
      const file = join(engine.folder, name, 'compose.yaml')
      writeFileSync(file, JSON.stringify(content, null, 1))
      return file
    }
    const deploy = (name: string, services: object, flags = ''): Promise<string> =>
      cli(`deploy ${join(written(name, { services }), '..')} ${flags}`)
    const findings = async () => (await n1.json<{ findings: Finding[] }>('/api/v1/findings')).findings
    const answers = (url: string, password: string, start: string) =>
      t.resolves(
        until(async () => (await ask(url, password)).startsWith(start), {
          ...PATIENT,
          why: () => [ask(url, password), findings(), cli('traefik show --json'), traefik.log().slice(-1000)],
        }),
        `${url} answers ${start} to the password "${password}"`,
      )

    const web = siteOf('shop', [
      ...routers('shop', 'auth'),
      'routers.shop.middlewares=pages',
      'middlewares.auth.forwardauth.address=http://login:3000/',
      'middlewares.pages.errors.status=404',
      'middlewares.pages.errors.service=pages',
    ])
    const shop = { web, login: loginOf('shop'), pages: siteOf('sorry') }
    t.match(await deploy('shop', shop), /^Done/m)
    t.equal(await ask('shop.test/admin', 'shop'), '200 shop')
    t.match(await ask('shop.test/admin'), /^401/)
    await answers('shop.test/nothing', '', '404 sorry')
    t.same(await findings(), [])
    const update = await whileVisiting({ admin: () => ask('shop.test/admin', 'shop') }, async () =>
      t.match(await deploy('shop', { ...shop, login: loginOf('shop', { environment: ['V=2'] }) }), /^Done/m),
    )
    t.same(
      update.results,
      { admin: ['200 shop'] },
      `an update of the login fails none of ${update.visits} requests`,
    )
  },
)
