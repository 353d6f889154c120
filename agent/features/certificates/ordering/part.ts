import { whileHeld } from '../../../../consensus/client.ts'
import { OrderBook } from '../../../../providers/certificates/ordering/book.ts'
import { ORDERING_LEASE, Orderer } from '../../../../providers/certificates/ordering/orderer.ts'
import { OrderService } from '../../../../providers/certificates/ordering/service.ts'
import type { Solver } from '../../../../providers/certificates/ordering/solver.ts'
import type { Ordering } from '../../../../providers/certificates/ordering/status.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import type { Host } from '../../../contract/host.ts'
import { explained, type Finding, findingsOf } from '../../../findings/finding.ts'
import { CERTIFICATE_CODES } from '../codes.ts'
import type { CertificatesOptions } from '../settings.ts'
import { ORDERING_CODES } from './codes.ts'
import { addOrderingRoutes } from './routes.ts'
import { WishWatcher } from './wish-watcher.ts'
import { wishesOf } from './wishes.ts'

const findingsModule = onFirstUse<typeof import('./findings.ts')>(import.meta, './findings.ts')

const finding = findingsOf(ORDERING_CODES)

/**
 * Sets up ordering with its routes and findings. The node orders certificates while it holds the lease `certificates`, which
 * exists only once `certificates.email` has been set.
 */
export function setUpOrdering(
  host: Host<CertificatesOptions>,
  store: CertificateStore,
  solvers: readonly Solver[],
): Ordering {
  const { leases, clock, log, metrics } = host
  const book = new OrderBook(host.keys, host)
  const watcher = new WishWatcher(host, store, () => orderer.wake())
  const shared = { book, store, solvers, clock, settings: () => watcher.settings() }
  const service = new OrderService({ ...shared, wishes: (signal) => wishesOf(host, signal) })
  const orderer: Orderer = new Orderer({
    ...shared,
    wishes: (signal) => watcher.wishes(signal),
    log,
    metrics,
  })
  host.run('the wishes for certificates', watcher)
  host.run('ordering', whileHeld(leases, ORDERING_LEASE, orderer.run.bind(orderer), { log }), {
    handsOver: true,
  })
  leases.annotate((lease) =>
    lease.name === ORDERING_LEASE && watcher.settings() === null ? { ...lease, idle: true } : lease,
  )
  addOrderingRoutes(host.routes, service)
  host.forecasts.set('renewal', async () =>
    (await import('../forecast.ts')).renewalForecast({
      holder: leases.list().find(({ name }) => name === ORDERING_LEASE)?.holder ?? null,
      orders: await service.orders(),
    }),
  )
  host.belongings.push({
    kind: 'credential',
    list: async (leaving) => (await import('../forecast.ts')).orderingBelongings(leaving),
  })
  host.findings.add({
    isShared: true,
    async find() {
      const view = store.isKnown ? await service.view() : null
      return view?.wishes.gap === null ? findingsModule().orderingFindings(view, CERTIFICATE_CODES) : []
    },
    onChange: (listener) => book.onChange(['attempts', 'doubts'], listener),
  })
  host.findings.add({ find: () => ownFindings(host.node, watcher) })
  return service
}

function ownFindings(node: string, watcher: WishWatcher): readonly Finding[] {
  const problem = watcher.settings()?.problem
  const { gap } = watcher
  const found: Finding[] = []
  if (problem?.code === 'order-file-unusable')
    found.push(finding(problem.code, { node, seen: problem.message, severity: 'warn' }))
  if (gap !== null)
    found.push(finding('ordering-stalled', { node, ...explained(`${node} orders nothing`, gap) }))
  return found
}
