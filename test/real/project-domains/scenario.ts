import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import type { ContainerInfo } from 'dockerode'
import t from 'tap'
import type { Finding } from '../../../agent/findings/finding.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { startCa } from '../certificates/http-01/ca.ts'
import { startTraefik, visit, whileVisiting } from '../certificates/http-01/traefik.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'

t.setTimeout(280_000)
const PATIENT = { within: 60_000 }

function composeOf(text: string, more: string): string {
  return `services:
  web:
    image: localhost/bb:1
    command: sh -c "mkdir /site; printf ${text} >/site/index.html; exec httpd -f -h /site"
    stop_signal: SIGKILL
    ${more}
`
}

await t.test('an agent with Docker, Traefik and a CA', { timeout: 270_000 }, async (t) => {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  const ca = await startCa(t)
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      CONSTELLATION_CERTIFICATES_DIRECTORY: ca.directoryUrl,
      CONSTELLATION_CERTIFICATES_CA_FILE: ca.serverRootFile,
      CONSTELLATION_PROVIDERS_REACH_TUNNELS: 'true',
      CONSTELLATION_PROVIDERS_TRAEFIK_DOMAIN: 'example.test',
      ...engine.projectsEnv(),
    },
  }))
  await Promise.all([engine.start().then(() => engine.load()), cluster.start()])
  const n1 = cluster.agent('n1')
  await until(
    async () => (await n1.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1,
    PATIENT,
  )
  const cli = async (line: string, expected = 0): Promise<string> => {
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${n1.dataDir}.sock` }
    const { code, out, err } = await runInProcess(line.trim().split(' '), { env })
    if (code !== expected) throw new Error(out + err)
    return out + err
  }
  const deploy = (name: string, compose: string, flags = '', expected = 0): Promise<string> => {
    const folder = join(engine.folder, name)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'compose.yaml'), compose)
    return cli(`deploy ${folder} ${flags}`, expected)
  }
  const trusting = (url: string) => visit(url, { ca: ca.root })
  const answers = (url: string, start: string) =>
    until(async () => (await trusting(url)).startsWith(start), {
      ...PATIENT,
      why: () => [url, trusting(url)],
    })
  const app = (text: string) => composeOf(text, 'ports: ["8080:80", "2222:22"]')

  t.match(await deploy('app', app('one'), '--domain app.example.test --dry-run'), /no Traefik polls/)
  const secret = readFileSync(join(n1.dataDir, 'certificates.secret'), 'utf8').trim()
  const traefik = await startTraefik(t, `http://127.0.0.1:${n1.ports.http}/api/v1/traefik?wait=4s`, {
    flags: [
      `--providers.http.headers.X-Constellation-Certificates=${secret}`,
      '--entryPoints.websecure.http.tls=true',
    ],
  })
  await until(async () => (await n1.json<{ pollers: [] }>('/api/v1/traefik/pollers')).pollers.length > 0)

  const first = await deploy('app', app('one'), '--domain app.example.test')
  t.match(first, /http:\/\/app.example.test\/ +leads to web:80.*no HTTPS until/s)
  t.notMatch(first, /no Traefik polls/)
  t.equal(await visit('http://app.example.test/'), '200 one')
  t.equal(await visit('http://host/', { port: 8080 }), '200 one', 'the port stays published')

  await cli('settings set certificates.email admin@example.test')
  await answers('https://app.example.test/', '200 one')
  await answers('http://app.example.test/', '301')
  t.match(
    await cli('projects app'),
    /app.example.test +leads to web:80\nURL: +https:/,
    'HTTPS follows without a deploy',
  )
  await cli('certificates renew app.example.test')
  await until(() => ca.issued() === 2, PATIENT)
  t.notMatch(ca.log(), /INVALID/, 'the redirect lets a renewal pass')

  const blog = (text: string) => composeOf(text, 'ports: ["80:80"]')
  t.match(await deploy('blog', blog('one'), '--domain other.test --dry-run'), /outside the cluster's domains/)
  t.match(
    await deploy('blog', blog('one'), '--domain blog.example.test'),
    /https:\/\/blog.example.test\/ +leads/,
  )
  await answers('https://blog.example.test/', '200 one')
  const { results, visits } = await whileVisiting(
    { blog: () => trusting('https://blog.example.test/') },
    () => deploy('blog', blog('two')),
  )
  t.same(results, { blog: ['200 one', '200 two'] }, `a second deploy fails none of ${visits} requests`)

  const labelled = `${app('two')}    labels: ["traefik.http.routers.own.rule=Host(\`own.example.test\`)", constellation.port=80]`
  await deploy('app', labelled, '--unpublish')
  await answers('https://app.example.test/', '200 two')
  t.equal(await visit('http://own.example.test/'), '200 two', 'a router from labels works beside the domain')
  const containers = (await engine.ask('GET /containers/json')) as ContainerInfo[]
  t.same(
    [...new Set(containers.flatMap(({ Ports }) => Ports.flatMap(({ PublicPort }) => PublicPort ?? [])))],
    [2222],
  )
  t.match(
    await deploy('blog', blog('two'), '--domain own.example.test', 1),
    /the project "app" routes "own.example.test"/,
  )
  t.same((await n1.json<{ problems: [] }>('/api/v1/traefik/explain')).problems, [])
  const findings = async () => (await n1.json<{ findings: Finding[] }>('/api/v1/findings')).findings
  await until(async () => (await findings()).length === 0, { why: () => [findings()] })

  await deploy('app', app('two'), '--remove-domain all')
  await deploy('blog', blog('three'), '--domain app.example.test')
  t.equal(await trusting('https://app.example.test/'), '200 three', 'a domain moves to another project')
  t.notMatch(traefik.log(), /ERR/)

  // The image has no TLS server, so the container relays to one at its gateway, in the namespace of this test.
  const request = 'req -x509 -newkey ed25519 -nodes -days 2 -subj /CN=vault.example.test -keyout -'
  const pem = execFileSync('openssl', request.split(' '), { stdio: 'pipe' })
  const server = createServer({ key: pem, cert: pem }, (_, response) => response.end('vault'))
  t.teardown(() => void server.close())
  await once(server.listen(9443), 'listening')
  const vault = `services:
  web:
    image: localhost/bb:1
    command: sh -c 'set -- $$(busybox ip route); exec busybox nc -ll -p 443 -e /bin/busybox nc $$3 9443'
    stop_signal: SIGKILL
    ports: ["443:443"]
`
  t.match(await deploy('vault', vault, '--domain vault.example.test'), /^Done/m)
  const passed = () => visit('https://vault.example.test/', { ca: pem })
  await until(async () => (await passed()) === '200 vault', {
    ...PATIENT,
    why: () => [passed(), traefik.log()],
  })
  t.match(await visit('http://vault.example.test/'), /^404/)
  t.equal(
    await trusting('https://app.example.test/'),
    '200 three',
    'passed TLS leaves port 443 to the other sites',
  )
  t.match(await visit('http://app.example.test/'), /^301/, 'and port 80 too')
  t.same((await n1.json<{ problems: [] }>('/api/v1/traefik/explain')).problems, [])
})
