import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { Host } from '../../../agent/contract/host.ts'
import { FEATURES } from '../../../agent/features/all.ts'
import { CERTIFICATES } from '../../../agent/features/certificates/feature.ts'
import { SECRET_HEADER, secretFileOf } from '../../../agent/features/certificates/secret-file.ts'
import type { Finding } from '../../../agent/findings/finding.ts'
import { CertificateStore } from '../../../providers/certificates/store.ts'
import { LocalNode, localCluster } from '../../agent/local-cluster.ts'
import { makeCa } from '../../providers/certificates/test-ca.ts'
import { until } from '../../until.ts'

/** Agents that cannot give their Traefik the certificates: one lacks the feature, and one a key. */
export async function agentsWithoutCertificates(t: Test): Promise<void> {
  const hosts: Host[] = []
  const spy = { name: 'spy', load: async () => ({ setUp: (host: Host) => void hosts.push(host) }) }
  const { n1, n2, n3 } = await localCluster(t, ['n1', 'n2', 'n3'], { providers: { traefik: {} } }, [
    ...FEATURES,
    spy,
  ])
  await n2.stop()
  const old = new LocalNode(
    n2.config,
    FEATURES.filter((feature) => feature !== CERTIFICATES),
  )
  t.teardown(() => old.stop())
  await old.start()
  for (const [i, node] of [n1, old].entries()) {
    const args = [
      '--global.checkNewVersion=false',
      '--global.sendAnonymousUsage=false',
      `--entryPoints.main.address=127.0.0.1:${7000 + i}`,
      `--providers.http.endpoint=http://${node.address}/api/v1/traefik?wait=1s`,
      '--providers.http.pollInterval=50ms',
      `--providers.http.headers.${SECRET_HEADER}=${readFileSync(secretFileOf(node.config), 'utf8').trim()}`,
    ]
    const child = spawn('traefik', args, { stdio: 'ignore', timeout: 100_000, killSignal: 'SIGKILL' })
    t.teardown(() => void child.kill('SIGKILL'))
  }
  const findings = async (): Promise<readonly Finding[]> => {
    const { findings } = Object(await (await fetch(`http://${n3.address}/api/v1/findings`)).json())
    return findings.filter(({ check }: Finding) => check === 'certificates' || check === 'traefik')
  }
  const finds = (id: string) =>
    until(async () => (await findings()).find((each) => each.id === id), { why: findings })
  const [{ client, secrets }] = hosts as [Host]
  const storing = new CertificateStore(secrets).storing(makeCa().issue(['site.test']))
  await client.propose({ type: 'kv.txn', operations: [storing] })
  t.match(await finds('certificates-old-release:n2'), { remedy: /^Upgrade/ })
  const unseen =
    /n1: no Traefik answers a handshake at 127.0.0.1:443.*\nn2: .*release without certificates.*\nn3: no Traefik on this host/
  await until(async () => unseen.test((await n3.run('certificates', 'check')).out))
  t.match(
    (await findings()).map(({ id }) => id),
    ['certificates-old-release:n2'],
    'a Traefik on other ports is no finding',
  )

  // The name is part of what is sealed, so no key opens this one.
  await client.propose({
    type: 'kv.txn',
    operations: [{ ...storing, key: storing.key.replace('site.test', 'lost.test') }],
  })
  t.match(await finds('certificates-locked:n1'), { severity: 'fail', seen: /opens "lost.test"/ })
  t.match(await n1.run('certificates', 'remove', 'lost.test'), { code: 0 }, 'the remedy works')
  await until(async () => (await findings()).length === 1, { why: findings })
}
