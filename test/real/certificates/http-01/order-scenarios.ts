import { execFileSync } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Finding } from '../../../../agent/findings/finding.ts'
import { until } from '../../../until.ts'
import type { AgentProcess } from '../../agent-process.ts'
import { runCli } from '../../cli.ts'
import { Cluster } from '../../cluster.ts'
import { startCommand } from '../../command.ts'
import { register, startApp } from '../../polls/site.ts'
import { drop } from '../../retries/network.ts'
import { startCa } from './ca.ts'
import {
  BYPASS,
  REDIRECT,
  SNI_STRICT,
  startTraefik,
  type TraefikSpec,
  visit,
  whileVisiting,
} from './traefik.ts'

t.setTimeout(300_000)

const BRIDGE = { host: '172.17.0.1', container: '172.17.0.2' }
const CHALLENGE_PORT = 8515
const ORDER_MS = 90_000

/** A network namespace behind `docker0`, until the end of the test. Answers what runs a program there. */
async function container(t: Test): Promise<readonly string[]> {
  const keeper = startCommand('unshare', ['--net', 'sleep', '300'], { timeoutMs: 300_000 })
  t.teardown(() => keeper.signal('SIGKILL'))
  await until(() => readlinkSync(`/proc/${keeper.pid}/ns/net`) !== readlinkSync('/proc/self/ns/net'))
  const enter = ['--net', '--target', String(keeper.pid)]
  const up = (address: string, link: string) => `address add ${address}/24 dev ${link}\nlink set ${link} up\n`
  const pair = `link add docker0 type veth peer name eth0 netns ${keeper.pid}\n`
  execFileSync('ip', ['-batch', '-'], { input: pair + up(BRIDGE.host, 'docker0') })
  execFileSync('nsenter', [...enter, 'ip', '-batch', '-'], { input: up(BRIDGE.container, 'eth0') })
  return ['nsenter', ...enter]
}

await t.test('two agents order from pebble', { timeout: 280_000 }, async (t) => {
  const ca = await startCa(t, (name) => (name.startsWith('bridge.') ? BRIDGE.container : '127.0.0.1'))
  const prefix = await container(t)
  const cluster = await Cluster.create(t)
  const env = {
    CONSTELLATION_CERTIFICATES_DIRECTORY: ca.directoryUrl,
    CONSTELLATION_CERTIFICATES_CA_FILE: ca.serverRootFile,
    CONSTELLATION_CERTIFICATES_EMAIL: 'admin@example.test',
  }
  const n1 = await cluster.add('n1', { env, bootstrapExpect: 1 })
  const n2 = await cluster.add('n2', {
    env: { ...env, CONSTELLATION_CERTIFICATES_CHALLENGE_PORT: `${CHALLENGE_PORT}` },
  })
  n1.start()
  n2.start([
    '--join',
    `127.0.0.1:${n1.ports.mesh}`,
    '--cluster-key-file',
    cluster.keyFile,
    '--http',
    `0.0.0.0:${n2.ports.http}`,
  ])
  await cluster.settled()
  const app = await startApp(t, cluster)

  const traefik = (
    t: Test,
    spec: TraefikSpec,
    agent: AgentProcess = n1,
    at = '127.0.0.1',
    query = '?wait=4s',
  ) => {
    const secret = readFileSync(join(agent.dataDir, 'certificates.secret'), 'utf8').trim()
    const flags = [`--providers.http.headers.X-Constellation-Certificates=${secret}`, ...(spec.flags ?? [])]
    return startTraefik(t, `http://${at}:${agent.ports.http}/api/v1/traefik${query}`, { ...spec, flags })
  }
  const label = (name: string, ...more: string[]) => {
    const rule = `rule=Host(\`${name}.example.test\`)`
    const own = [`.${rule}`, '.entrypoints=websecure', `-plain.${rule}`, '-plain.entrypoints=web', ...more]
    return register(n1, name, app, { Tags: own.map((each) => `traefik.http.routers.${name}${each}`) })
  }
  const ask = (name: string, resolver = 'constellation') => label(name, `.tls.certresolver=${resolver}`)
  const isTrusted = (name: string, host = '127.0.0.1') =>
    until(async () => /^\d{3} /.test(await visit(`https://${name}.example.test/`, { ca: ca.root, host })), {
      within: ORDER_MS,
      why: () => [`a visitor trusts ${name}`, n1.json('/api/v1/certificates')],
    })
  const findings = async () => (await n1.json<{ findings: Finding[] }>('/api/v1/findings')).findings
  const finds = (code: string) =>
    until(async () => (await findings()).find((each) => each.code === code), {
      within: ORDER_MS,
      why: () => [code, findings()],
    })
  const tryAgain = (name: string) =>
    n1.json(`/api/v1/certificates/renew?name=${name}.example.test`, { method: 'POST' })
  const holdAt = ({ name }: AgentProcess) =>
    until(async () => {
      await runCli(n1, ['leases', 'move', 'certificates', name])
      return (await n1.leases()).some((lease) => lease.name === 'certificates' && lease.holder === name)
    })

  await t.test('a Traefik on a bridge, which polls another node than the holder every 5 s', async (t) => {
    await holdAt(n1)
    const flags = ['--providers.http.pollInterval=5s', '--providers.providersThrottleDuration=2s']
    await traefik(t, { flags, prefix, host: BRIDGE.container }, n2, BRIDGE.host, '')
    const allow = drop(t, `iifname docker0 tcp dport ${CHALLENGE_PORT}`)
    await ask('bridge')
    t.match(await finds('challenge-listener-unreachable'), {
      seen: /on n2, .*172\.17\.0\.2:80 answers 504/,
      remedy: /challenge_port/,
    })
    allow()
    await tryAgain('bridge')
    await isTrusted('bridge', BRIDGE.container)
  })

  await t.test('a redirection on the entry point, which the router with TLS answers', async (t) => {
    await traefik(t, { flags: REDIRECT })
    await ask('redirected')
    await isTrusted('redirected')
    t.match(await visit('http://redirected.example.test/.well-known/acme-challenge/x'), /^301/)
  })

  await t.test('the redirection and sniStrict', async (t) => {
    await traefik(t, { flags: REDIRECT, file: SNI_STRICT })
    await ask('strict')
    t.match(await finds('challenge-sni-strict'), {
      seen: /on n1, https:\/\/strict\.example\.test/,
      remedy: /allowACMEByPass/,
    })
  })

  await t.test('the same with allowACMEByPass', async (t) => {
    await traefik(t, { flags: [...REDIRECT, BYPASS], file: SNI_STRICT })
    await tryAgain('strict')
    await isTrusted('strict')
    t.pass()
  })

  await t.test("a resolver of Traefik's with httpChallenge", async (t) => {
    await traefik(t, { resolver: ca })
    await ask('swallowed')
    t.match(await finds('challenge-swallowed'), {
      seen: /on n1, http:\/\/swallowed\.example\.test/,
      remedy: /allowACMEByPass/,
    })
  })

  await t.test('that resolver and allowACMEByPass: both order', async (t) => {
    await traefik(t, { flags: [BYPASS], resolver: ca })
    await Promise.all([tryAgain('swallowed'), ask('theirs', 'own')])
    await Promise.all([isTrusted('swallowed'), isTrusted('theirs')])
    t.pass()
  })

  await t.test('visitors of a name notice nothing of its order', async (t) => {
    await traefik(t, {})
    await label('visited', '.tls=true')
    const visitors = {
      http: () => visit('http://visited.example.test/'),
      https: () => visit('https://visited.example.test/'),
    }
    await until(async () => (await visitors.https()) === '200 hello')
    const { results, visits } = await whileVisiting(visitors, async () => {
      await ask('visited')
      await isTrusted('visited')
      await until(async () => !(await n1.ask('/api/v1/traefik')).text.includes('acme-challenge'))
    })
    t.same(results, { http: ['200 hello'], https: ['200 hello'] }, `${visits} visits each`)
  })

  t.equal(ca.issued(), 6, 'each name got one certificate')
  t.notMatch(ca.log(), /INVALID/, 'no validation failed')
  await until(async () => !(await findings()).some(({ code }) => code.startsWith('challenge-')), {
    why: () => [findings()],
  })
  await until(
    async () => (await visit('http://x', { host: BRIDGE.host, port: CHALLENGE_PORT })) === 'ECONNREFUSED',
  )
})
