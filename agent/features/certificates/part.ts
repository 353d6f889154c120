import { CertificateStore } from '../../../providers/certificates/store.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import { CertificateAdditions } from './additions.ts'
import type { Coverage } from './coverage.ts'
import { setUpDns01 } from './dns-01/part.ts'
import { setUpHealth } from './health/part.ts'
import { setUpHttp01 } from './http-01/part.ts'
import { PrivateKeyAccess } from './key-access.ts'
import { addManageRoutes } from './manage/routes.ts'
import { setUpOrdering } from './ordering/part.ts'
import type { CertificatesOptions } from './settings.ts'

const coverageModule = onFirstUse<typeof import('./coverage.ts')>(import.meta, './coverage.ts')

/**
 * Hands the certificates to the Traefik of this host, and orders them while this node holds the lease `certificates`.
 * `providers/certificates/store.ts` has an overview.
 */
export function setUp(host: Host<CertificatesOptions>): void {
  const store = new CertificateStore(host.secrets)
  const right = new PrivateKeyAccess(host)
  host.run('the secret for private keys', right, { startsEarly: true })
  host.onConfig(() => void right.start())
  const http01 = setUpHttp01(host)
  host.views.traefikAdditions = new CertificateAdditions({
    store,
    right,
    routesFor: http01.routesFor,
    wall: host.clock.wall,
  })
  let coverage: Coverage | undefined
  const covering = (): Coverage => (coverage ??= new (coverageModule().Coverage)(host, store))
  host.views.certificates = {
    of: (name) => covering().of(name),
    revision: () => coverage?.revision() ?? 0,
    lacks: (names, signal) => covering().lacks(names, signal),
  }
  const ordering = setUpOrdering(host, store, [http01.solver, setUpDns01(host)])
  host.views.dnsProvenNames = async () =>
    (await ordering.orders()).flatMap(({ id, challenge }) => (challenge === 'dns-01' ? [id] : []))
  const { node, client, options, clock } = host
  addManageRoutes(host.routes, { node, client, options, wall: clock.wall, store, right, ordering })
  setUpHealth(host, { store, right, ordering })
}
