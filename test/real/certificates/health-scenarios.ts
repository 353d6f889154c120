import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import t from 'tap'
import type { HealthAnswer } from '../../../agent/features/certificates/health/model.ts'
import { SECRET_HEADER } from '../../../agent/features/certificates/secret-file.ts'
import { PING_PORT, PING_URL } from '../../../agent/features/traefik/setup/static-config.ts'
import type { Finding } from '../../../agent/findings/finding.ts'
import { DAY_MS, makeCa } from '../../providers/certificates/test-ca.ts'
import { until } from '../../until.ts'
import type { AgentProcess } from '../agent-process.ts'
import { runCli } from '../cli.ts'
import { Cluster } from '../cluster.ts'
import { register, startApp } from '../polls/site.ts'

const WITHIN_MS = 60_000

t.setTimeout(240_000)
t.test('three hosts, each with a Traefik', { timeout: 230_000 }, async (t) => {
  const cluster = await Cluster.create(t)
  const file = (name: string, text: string): string => {
    writeFileSync(join(cluster.folder, name), text, { mode: 0o600 })
    return join(cluster.folder, name)
  }
  // n1 has the ports of our own Traefik, n2 only one for plain HTTP, and n3 another one for HTTPS.
  const settings: Record<string, Record<string, string>> = {
    n1: { CONSTELLATION_LB_CHECK: PING_URL },
    n2: { CONSTELLATION_LB_CHECK: '127.0.0.1:8080' },
    n3: { CONSTELLATION_CERTIFICATES_ENTRANCE: 'https://127.0.0.1:8443' },
  }
  await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({ env: settings[name] ?? {} }))
  await cluster.start()
  const [n1, n2, n3] = [cluster.agent('n1'), cluster.agent('n2'), cluster.agent('n3')]
  const secretFile = (agent: AgentProcess) => join(agent.dataDir, 'certificates.secret')

  const traefiks = new Map<number, ChildProcess>()
  const stop = async (port: number): Promise<void> => {
    const child = traefiks.get(port)
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }
  t.teardown(() => Promise.all([...traefiks.keys()].map(stop)))
  const start = async (port: number, ...args: string[]): Promise<void> => {
    await stop(port)
    const quiet = ['--global.checkNewVersion=false', '--global.sendAnonymousUsage=false']
    const all = [...quiet, `--entryPoints.main.address=127.0.0.1:${port}`, ...args]
    traefiks.set(port, spawn('traefik', all, { stdio: 'ignore', timeout: 240_000, killSignal: 'SIGKILL' }))
  }
  const polling = (
    agent: AgentProcess,
    secret: string | null = readFileSync(secretFile(agent), 'utf8').trim(),
  ) => [
    `--providers.http.endpoint=http://127.0.0.1:${agent.ports.http}/api/v1/traefik?wait=1s`,
    '--providers.http.pollInterval=50ms',
    ...(secret === null ? [] : [`--providers.http.headers.${SECRET_HEADER}=${secret}`]),
  ]
  const HTTPS = '--entryPoints.main.http.tls=true'

  const ca = makeCa()
  const roots = file('root.pem', ca.root)
  const theirs = makeCa('Other')
  const shop = theirs.issue(['shop.site.test'])
  const own = file(
    'own.yml',
    JSON.stringify({ tls: { certificates: [{ certFile: shop.chain, keyFile: shop.key }] } }),
  )
  await start(443, ...polling(n1), HTTPS, '--ping', `--entryPoints.traefik.address=127.0.0.1:${PING_PORT}`)
  await start(8080, ...polling(n2))
  await start(8443, ...polling(n3), HTTPS, `--providers.file.filename=${own}`)

  const app = await startApp(t, cluster)
  const route = (name: string, host: string) =>
    register(n1, name, app, {
      Tags: ['traefik.enable=true', `traefik.http.routers.${name}.rule=Host(\`${host}\`)`],
    })
  await route('app', 'app.site.test')
  await route('shop', 'shop.site.test')
  const vault = theirs.issue(['vault.site.test'])
  const backend = createServer({ cert: vault.chain, key: vault.key }).listen(9443, '127.0.0.1')
  t.teardown(() => void backend.close())
  const tcp = ['rule=HostSNI(`vault.site.test`)', 'tls.passthrough=true'].map(
    (text) => `traefik.tcp.routers.vault.${text}`,
  )
  await register(n1, 'vault', 9443, { Tags: ['traefik.enable=true', ...tcp] })

  const cli = (...args: string[]) => runCli(n1, args)
  const check = (...args: string[]) => cli('certificates', 'check', '--roots', roots, ...args)
  const add = async ({ chain, key }: { chain: string; key: string }): Promise<void> => {
    const { code, err } = await cli('certificates', 'import', file('new.pem', chain + key))
    if (code !== 0) throw new Error(err)
  }
  const ever = new Set<string>()
  const findings = async (): Promise<readonly Finding[]> => {
    const all = (await n1.json<{ findings: Finding[] }>('/api/v1/findings')).findings
    const found = all.filter(({ check }) => check === 'certificates' || check === 'traefik')
    for (const { id } of found) ever.add(id)
    return found
  }
  const finds = (id: string) =>
    until(async () => (await findings()).find((each) => each.id === id), { within: WITHIN_MS, why: findings })
  const health = () => n1.json<HealthAnswer>('/api/v1/certificates/health')
  const metrics = async (agent: AgentProcess) => (await agent.ask('/metrics')).text

  await t.test('without certificates there is nothing to tell', async (t) => {
    await until(async () => (await health()).hosts.every(({ state }) => state === 'seen'), {
      within: WITHIN_MS,
    })
    t.same(await findings(), [])
    t.match(await check(), { code: 0, out: /^No name has or wants a certificate/ })
    t.match(await check('app.site.test'), {
      code: 1,
      out: /app.site.test +n1, n2, n3 +Traefik's default +- +- +no: it is for other names\n\nThe cluster has no certificate for app/,
    })
    t.match(await check('https://app.site.test/'), { code: 1, err: /is no host name/ })
  })

  await t.test(
    "a certificate of Traefik's own hides the wildcard, and nothing else raises an alarm",
    async (t) => {
      await add(ca.issue(['*.site.test', 'vault.site.test']))
      const renewed = ca.issue(['*.site.test', 'vault.site.test'], { notAfter: Date.now() + 91 * DAY_MS })
      await until(async () => (await health()).certificates[0]?.servedBy.length, { within: WITHIN_MS })
      await add(renewed)
      t.match(await finds('certificate-not-served:n3:own'), {
        severity: 'warn',
        seen: /^Traefik on n3 shows a certificate of its own for "shop.site.test": "Other Intermediate" issued it/,
        remedy: /acme\.json/,
      })
      await until(async () => (await health()).certificates[0]?.servedBy.length === 2, { within: WITHIN_MS })
      t.match((await health()).certificates, [{ end: 'far', servedBy: ['n1', 'n2'], notServedBy: ['n3'] }])
      t.same([...ever], ['certificate-not-served:n3:own'])
      t.match((await cli('doctor')).out, /hides that of the cluster at 127.0.0.1:8443/)

      const { code, out, err } = await check()
      t.match(out, /app.site.test +n1, n2, n3 +the cluster's +Test Intermediate +\S+ \(in 91 days\) +yes\n/)
      t.match(out, /shop.site.test +n3 +its own +Other Intermediate .* no: no trusted root/)
      t.same({ code, err: /1 name does not verify on every host/.test(err) }, { code: 1, err: true })
      t.match(await check('App.site.test.', 'vault.site.test'), {
        code: 0,
        out: /vault.site.test +n1, n2, n3 +passthrough/,
      })
      t.match(await cli('certificates', 'check', 'app.site.test'), { code: 1, out: /--roots FILE/ })
      const { fingerprint, notAfter } = renewed.certificate
      t.match(JSON.parse((await check('app.site.test', '--json')).out), {
        hosts: ['443', '8080', '8443'].map((port) => ({ state: 'seen', places: [`127.0.0.1:${port}`] })),
        names: [{ results: ['n1', 'n2', 'n3'].map((node) => ({ node, fingerprint, problem: null })) }],
      })
      t.match(
        await metrics(n2),
        new RegExp(`not_after_timestamp_seconds{certificate="\\*.site.test.*} ${notAfter / 1000}\n`),
      )
      const { entries } = await n1.json<{ entries: object[] }>('/api/v1/timeline?kind=certificate-stored')
      t.match(entries, [{ text: /^the certificate \*.site.test\S* was imported$/ }, Object])
    },
  )

  await t.test('a Traefik without the secret, and another one at the port, show none of them', async (t) => {
    const strict = file('strict.yml', 'tls: { options: { default: { sniStrict: true } } }')
    await start(8080, ...polling(n2, null), `--providers.file.filename=${strict}`)
    await start(8443, HTTPS)
    await start(8444, ...polling(n3))
    const secretless = async () => (await finds('traefik-without-certificates:n2')).seen.includes('shop')
    await until(secretless, { within: WITHIN_MS })
    t.match(await finds('traefik-without-certificates:n2'), {
      severity: 'fail',
      seen: /polls without the secret.*visitors of "app.site.test" and "shop.site.test" get a warning/,
    })
    t.match(await metrics(n2), /certificates_unserved_names{node="n2"} 2\n/)
    await until(async () => (await n1.leases()).find(({ name }) => name === 'lb_leader')?.holder === 'n1', {
      within: WITHIN_MS,
    })
    await until(async () => (await n1.nodes()).some((row) => Object(row).meta.routes === 'certless'))
    t.match(await cli('leases', 'move', 'lb_leader', 'n2'), {
      code: 1,
      err: /Traefik of n2 lacks certificates/,
    })
    t.match(await finds('certificate-not-served:n3:default'), { severity: 'fail', seen: /"app.site.test"/ })
    t.notOk(ever.has('certificate-not-served:n2:none'), 'one cause is one finding')
    t.match(
      (await check('app.site.test')).out,
      /n2 +nothing .* Traefik refuses the name\n.*n3 +Traefik's default/,
    )

    await start(8080, ...polling(n2))
    await stop(8444)
    await start(8443, ...polling(n3), HTTPS)
    await until(async () => (await findings()).length === 0, { within: WITHIN_MS, why: findings })
    await until(async () => (await cli('leases', 'move', 'lb_leader', 'n2')).code === 0)
  })

  await t.test('certificates and issuers that end', async (t) => {
    const now = Date.now()
    await route('old', 'old.test')
    await route('chain', 'chain.test')
    await add(ca.issue(['old.test'], { notBefore: now - 80 * DAY_MS, notAfter: now + 10 * DAY_MS }))
    await add(makeCa('Tired', { notAfter: now + 5 * DAY_MS }).issue(['chain.test']))
    t.match(await finds('certificate-ends::old.test'), { severity: 'warn', seen: /it was imported/ })
    t.match(await finds('certificate-issuer-ends::chain.test'), { seen: /"Tired Intermediate"/ })
    await route('brief', 'brief.test')
    await add(ca.issue(['brief.test'], { notAfter: Date.now() + 5000 }))
    t.match(await finds('certificate-expired::brief.test'), { severity: 'fail' })
    const expired = /n1, n2, n3 +the cluster's .* ago\) +no: it has expired/
    await until(async () => expired.test((await check('brief.test')).out), { why: () => check('brief.test') })
  })

  await t.test('a secret that cannot be read', async (t) => {
    writeFileSync(secretFile(n3), 'short')
    n3.signal('SIGHUP')
    t.match(await finds('certificates-secret-file:n3'), { severity: 'fail', seen: /20 to 512/ })
  })

  await t.test('without a quorum, check tells what it can', async (t) => {
    await n3.kill()
    n2.signal('SIGSTOP')
    t.teardown(() => n2.kill())
    await until(async () => (await n1.nodes()).filter(({ status }) => status === 'failed').length === 2, {
      within: WITHIN_MS,
    })
    t.match(await check('app.site.test'), {
      code: 1,
      out: /app.site.test +n1 +the cluster's .* yes\n\nn2 and n3: its agent gave no answer/,
      err: /n2 and n3 could not be checked/,
    })
  })
})
