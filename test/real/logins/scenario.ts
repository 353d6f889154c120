import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Finding } from '../../../agent/findings/finding.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { startTraefik, visit, whileVisiting } from '../certificates/http-01/traefik.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { followSource, updateImages } from './unattended.ts'

t.setTimeout(900_000)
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

await t.test('an agent with Docker and Traefik', { timeout: 890_000 }, async (t) => {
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
      CONSTELLATION_PROVIDERS_DOCKER: 'true',
      CONSTELLATION_PROVIDERS_DOCKER_SOCKET: engine.socket,
      CONSTELLATION_PROVIDERS_DOCKER_PROJECTS: 'true',
      CONSTELLATION_PROJECTS_DATA_DIR: join(engine.folder, 'projects'),
    },
  }))
  await Promise.all([engine.start().then(() => engine.load()), cluster.start()])
  const n1 = cluster.agent('n1')
  await until(async () => (await n1.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1, {
    within: 60_000,
  })
  const traefik = await startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik?wait=4s`, {
    flags: ['--providers.http.headers.X-Constellation-Providers=http'],
    timeoutMs: 890_000,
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

  const site = { cli, deploy, written, siteOf, answers }
  await followSource(t, site, engine)
  await updateImages(t, site, engine)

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

  const blog = { web: siteOf('blog', routers('blog', 'sso@file')), wiki: siteOf('wiki') }
  const domain = '--domain wiki.test=wiki:80 --middleware sso@file'
  t.match(await deploy('blog', blog), /compose.yaml:\d+: "sso@file" needs Traefik's file provider/)
  const dynamic = { http: { middlewares: { sso: { forwardAuth: { address: 'http://gate:3000/' } } } } }
  t.match(
    await cli(`traefik middlewares set ${written('dynamic', dynamic)} --at-file`),
    /sso@file +forwardAuth/,
  )
  const gate = { networks: { default: { aliases: ['gate'] } } }
  const stranger = async (url: string) => (await ask(url, 'late')).slice(0, 3)
  const { results, visits } = await whileVisiting(
    {
      label: () => stranger('blog.test/admin'),
      domain: () => stranger('wiki.test/'),
      node: () => stranger('wiki-blog-80.n1.example.test/'),
    },
    async () => {
      t.match(
        await deploy('blog', blog, domain),
        /will be closed: it calls "gate".*^Failed: .* is closed: its middleware "sso@file"/ms,
      )
      t.match(await deploy('sso', { proxy: loginOf('sso', gate) }), /^Done/m)
      await answers('blog.test/admin', 'sso', '200 blog')
      await answers('wiki-blog-80.n1.example.test/', 'sso', '200 wiki')
      t.match(await cli('what-if n1'), /login sso\/gate/)
      t.match(await deploy('late', { gate: loginOf('late') }), /^Done/m)
      await answers('wiki.test/', 'sso', '200 wiki')
      t.match(await cli('projects remove sso --yes'), /^Done/m)
      await answers('blog.test/admin', 'sso', '503')
      t.match(await cli('status'), /a route of "web-blog" is closed/)
      await n1.stop()
      n1.start()
      await answers('shop.test/admin', 'shop', '200 shop')
      await answers('blog.test/', '', '200 blog')
    },
  )
  t.notMatch(
    JSON.stringify(results),
    /200/,
    `none of ${visits} requests to each route passes with the login of a later project`,
  )
  t.match(await cli('traefik unbind sso'), /released 1 name/)
  await answers('wiki.test/', 'late', '200 wiki')

  t.match(await cli('traefik middlewares remove sso@file'), /closed: the routes of ".+" that use "sso@file"/)
  await answers('blog.test/admin', 'late', '503')
  t.match(await cli('status'), /"sso@file" needs a provider/)

  const office = {
    web: siteOf('office', routers('office', 'auth')),
    gate: {
      ...siteOf('', ['middlewares.auth.ipallowlist.sourcerange=192.0.2.0/24']),
      depends_on: {
        web: { condition: 'service_started' },
        slow: { condition: 'service_completed_successfully' },
      },
    },
    slow: { ...BASE, command: ['sleep', '5'], depends_on: ['web'] },
  }
  const first = await whileVisiting({ admin: () => ask('office.test/admin', 'shop') }, async () =>
    t.match(await deploy('office', office), /^Done/m),
  )
  t.notMatch(
    JSON.stringify(first.results),
    /200/,
    "another project's login does not stand in for a guard that starts late",
  )
  await answers('office.test/admin', 'shop', '403')

  const slip = routers('slip', 'auth').map((label) => label.replace('`/admin`', '`admin`'))
  const mistaken = siteOf('slip', [...slip, 'middlewares.auth.ipallowlist.sourcerange=192.0.2.0/24'])
  t.match(await deploy('slip', { web: mistaken }), /slip-admin.rule makes Traefik disable the router/)
  await engine.run('slip', {
    expose: ['80/tcp'],
    command: ['sh', '-c', 'for f in index.html admin; do printf slip >/www/$f; done; exec httpd -f -h /www'],
    labels: Object.fromEntries(mistaken.labels.map((each) => each.replace('auth', 'slip-list').split('='))),
  })
  await answers('slip.test/', '', '200 slip')
  t.match(await ask('slip.test/admin'), /^503/, 'the open router does not get the path of a refused rule')
  t.match(await cli('status'), /a route of "slip" is closed/)

  const listing = (name: string, range: string) => ({
    web: siteOf(name, [...routers(name, 'staff'), `middlewares.staff.ipallowlist.sourcerange=${range}`]),
  })
  const borrowing = (name: string) => ({ web: siteOf(name, routers(name, 'staff')) })
  t.match(await deploy('payroll', listing('payroll', '192.0.2.0/24')), /^Done/m)
  t.match(await deploy('third', borrowing('third')), /^Done/m)
  t.match(await deploy('open', listing('open', '0.0.0.0/0')), /^Done/m)
  await answers('open.test/admin', '', '200 open')
  t.match(await ask('third.test/admin'), /^403/, 'a borrowed guard stays with its project')
  t.notMatch(JSON.stringify(await findings()), /route-conflict/)
  t.match(await deploy('fourth', borrowing('fourth'), '--dry-run'), /will be closed.*"open".*"payroll"/s)
  await cli('projects stop payroll')
  await until(async () => /^(404|503)/.test(await ask('payroll.test/')), PATIENT)
  t.match(await ask('third.test/admin'), /^(403|503)/, 'and no other takes its place')

  const labels = siteOf('', [
    ...routers('plain', 'door'),
    'middlewares.door.forwardauth.address=http://door:3000/',
    ...routers('typo', 'dor'),
  ]).labels
  await engine.run('door', { command: loginOf('door').command })
  await engine.run('plain', {
    expose: ['80/tcp'],
    command: ['sh', '-c', 'printf plain >/www/admin; exec httpd -f -h /www'],
    labels: Object.fromEntries(labels.map((each) => each.split('='))),
  })
  await answers('plain.test/admin', 'door', '200 plain')
  await answers('typo.test/admin', 'door', '503')
})
