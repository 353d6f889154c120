import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { SECRET_HEADER, secretFileOf } from '../../../agent/features/certificates/secret-file.ts'
import { localCluster } from '../../agent/local-cluster.ts'
import { DAY_MS, makeCa } from '../../providers/certificates/test-ca.ts'
import { until } from '../../until.ts'
import { startPebble } from './pebble.ts'

/** `certificates check` in a cluster that orders. */
export async function trials(t: Test): Promise<void> {
  const pebble = await startPebble({ dnsServer: null })
  t.teardown(() => pebble.stop())
  const certificates = {
    directory: pebble.directoryUrl,
    ca_file: pebble.serverRootFile,
    email: 'admin@site.test',
    names: ['app.site.test'],
    entrance: ['http://127.0.0.1:7080'],
  }
  const { n1, n2, folder } = await localCluster(t, ['n1', 'n2'], { providers: { traefik: {} }, certificates })
  const roots = join(folder, 'root.pem')
  writeFileSync(roots, pebble.root)
  const check = (...args: string[]) => n1.run('certificates', 'check', '--roots', roots, ...args)
  const metrics = async () => (await fetch(`http://${n2.address}/metrics`)).text()

  t.match(await check(), {
    code: 1,
    out: /app.site.test +http-01 +failed: .*\(challenge-no-traefik\)/,
    err: /no host has a Traefik that polls its agent; 1 trial failed/,
  })
  t.ok((await metrics()).includes('certificates_missing{node="n2"} 1\n'))

  const args = [
    '--global.checkNewVersion=false',
    '--global.sendAnonymousUsage=false',
    '--entryPoints.main.address=127.0.0.1:7080',
    `--providers.http.endpoint=http://${n1.address}/api/v1/traefik?wait=1s`,
    '--providers.http.pollInterval=50ms',
    '--providers.providersThrottleDuration=50ms',
    `--providers.http.headers.${SECRET_HEADER}=${readFileSync(secretFileOf(n1.config), 'utf8').trim()}`,
  ]
  const child = spawn('traefik', args, { stdio: 'ignore', timeout: 100_000, killSignal: 'SIGKILL' })
  t.teardown(() => void child.kill('SIGKILL'))
  await until(async () => /Traefik's default/.test((await check('--no-trial')).out))
  await n1.run('certificates', 'renew', 'app.site.test')
  await until(async () => (await check('--no-trial')).code === 0, { why: () => check('--no-trial') })
  t.ok((await metrics()).includes('certificates_missing{node="n2"} 0\n'))

  const { code, out } = await check()
  t.match({ code, out }, { code: 0, out: /the cluster's +Pebble.* yes\n.*app.site.test +http-01 +ok/s })
  t.match(JSON.parse((await check('new.site.test', '--json')).out), {
    names: [{ certificate: null }],
    trials: [{ name: 'new.site.test', isStaged: false, problem: null }],
  })
  t.equal(pebble.orders(), 1, 'a trial orders nothing')

  process.kill(pebble.pid, 'SIGSTOP')
  const late = makeCa().issue(['late.site.test'], {
    notBefore: Date.now() - 80 * DAY_MS,
    notAfter: Date.now() + 10 * DAY_MS,
  })
  writeFileSync(join(folder, 'late.pem'), late.chain + late.key, { mode: 0o600 })
  await n1.run('certificates', 'import', join(folder, 'late.pem'))
  await fetch(`http://${n1.address}/api/v1/certificates/order?name=late.site.test`, { method: 'POST' })
  const findings = async () => (await fetch(`http://${n1.address}/api/v1/findings`)).text()
  t.match(await findings(), /"id":"certificate-overdue::late.site.test"/, 'while the CA hangs')
  process.kill(pebble.pid, 'SIGCONT')
  await until(async () => !(await findings()).includes('late.site.test'), { why: findings })

  process.kill(pebble.pid, 'SIGKILL')
  t.match(await check('app.site.test'), { code: 1, out: /failed: .*\(ca-unreachable\)/ })

  await n2.stop()
  const alone = await check()
  t.match(alone, { code: 1, out: /n1 +the cluster's .* yes/, err: /no challenge was tried.*leader/ })
}
