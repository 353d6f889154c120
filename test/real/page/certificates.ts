import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import type { Test } from 'tap'
import type { HealthAnswer } from '../../../agent/features/certificates/health/model.ts'
import type { OrderStatus } from '../../../providers/certificates/ordering/status.ts'
import { managedInMemory } from '../../agent/features/certificates/managed.ts'
import { listen } from '../../agent/http/harness.ts'
import { scene } from '../../agent/ui/scene.ts'
import { DAY_MS, makeCa } from '../../providers/certificates/test-ca.ts'
import { runCli } from '../cli.ts'
import type { Cluster } from '../cluster.ts'
import { Visitor } from './visitor.ts'

const CERTIFICATES = 500

export async function firstCertificate(t: Test, cluster: Cluster, visitor: Visitor): Promise<void> {
  await visitor.go('certificates')
  await visitor.sees(/The cluster has none.*certificates import FILE.*certificates.email ADDRESS/)
  await visitor.inspect(t, 'no-certificates')
  const { chain, key } = makeCa('<b>Bold</b>').issue(['site.test', 'www.site.test'])
  const file = join(cluster.folder, 'site.pem')
  writeFileSync(file, chain + key, { mode: 0o600 })
  await runCli(cluster.agent('n2'), ['certificates', 'import', file])
  await visitor.sees(
    /No host has a Traefik.*site.test\s+www.site.test\s+valid\s+Ends in 90 days. The cluster does not renew it.*<b>Bold/,
  )
  await runCli(cluster.agent('n2'), ['certificates', 'remove', 'site.test'])
  await visitor.sees('The cluster has none')
}

export async function manyCertificates(t: Test, browser: Browser): Promise<void> {
  const now = Date.now()
  const orders: OrderStatus[] = []
  const health: HealthAnswer = { hosts: [{ node: 'n4', state: 'silent', places: [] }], certificates: [] }
  const renewed: string[] = []
  const ordering = {
    orders: async () => orders,
    forget: async () => [],
    order: async () => [],
    renew: async (names: readonly string[]) =>
      orders.filter(({ id }) => names.includes(id) && renewed.push(id)),
  }
  const { managed, store, apply } = managedInMemory({ ordering })
  const ca = makeCa('Example CA')
  const want = (id: string, more: Partial<OrderStatus> = {}) => {
    const fine = {
      state: 'valid',
      renewAt: now + 30 * DAY_MS,
      nextAttemptAt: null,
      failures: 0,
      problem: null,
    } as const
    orders.push({
      id,
      names: [id],
      wantedBy: ['router wiki'],
      coveredBy: [id],
      challenge: 'http-01',
      ...fine,
      ...more,
    })
  }
  const add = (
    names: string[],
    leftDays: number,
    seen: Partial<HealthAnswer['certificates'][number]> = {},
  ) => {
    const notAfter = now + leftDays * DAY_MS
    const { certificate, key } = ca.issue(names, { notBefore: notAfter - 90 * DAY_MS, notAfter })
    const isRenewed = orders.some(({ id }) => id === certificate.id)
    apply(
      store.storing({
        certificate: { ...certificate, directory: isRenewed ? 'https://ca.test' : null },
        key,
      }),
    )
    const everywhere = { end: 'far', servedBy: ['n1', 'n2', 'n3'], notServedBy: [] }
    health.certificates.push({ id: certificate.id, isRenewed, ...everywhere, ...seen })
  }
  const problem = { code: 'x', message: 'Traefik on n2 answers 404 for the challenge' }
  const failing = { state: 'failing', problem, nextAttemptAt: now + 3 * 3_600_000 } as const
  want('wiki.example.com', { ...failing, renewAt: null, coveredBy: [] })
  want('git.example.com', failing)
  add(['git.example.com'], 20, { end: 'near' })
  want('shop.example.com')
  add(['shop.example.com'], 60, { servedBy: ['n1', 'n2'], notServedBy: ['n3'] })
  add(['example.org', '*.example.org', `${'long'.repeat(15)}.example.net`], 12, { end: 'late' })
  add(['old.example.com'], -3, { end: 'over' })
  for (let i = store.certificates.size; i < CERTIFICATES; i++) {
    want(`app${i}.example.com`)
    add([`app${i}.example.com`], 60)
  }
  const { app } = scene(3, { certificates: managed, certificateHealth: health, ordering })
  const visitor = new Visitor(await browser.newPage(), await listen(app))
  t.teardown(() => visitor.page.close().then(() => app.close()))

  await visitor.go('certificates')
  await visitor.sees(/500 certificates for every Traefik · 1 more wanted · 5 need a look.*no answer from n4/)
  await visitor.sees(
    /old.example.com\s+expired\s+Ended 3 days ago.*wiki.example.com\s+missing.*example.org.*ends soon.*git.example.com\s+failing.*404 for the challenge. Next attempt in 3 hours.*not served by n3.*app4.example.com\s+valid\s+Ends in 60 days. Renews in 30 days/,
  )
  t.equal(await visitor.page.locator('tbody tr').count(), 100)
  await visitor.inspect(t, 'certificates')
  await visitor.page.getByLabel('Only certificates with').fill('app499')
  await visitor.press('Renew app499.example.com')
  await visitor.confirm('Renew')
  await visitor.sees('app499.example.com is being ordered', '.notice')
  t.same(renewed, ['app499.example.com'])
  t.same(visitor.complaints, [])
}
