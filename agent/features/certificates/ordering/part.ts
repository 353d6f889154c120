import { whileHeld } from '../../../../consensus/client.ts'
import { OrderBook } from '../../../../providers/certificates/ordering/book.ts'
import { OrderDesk } from '../../../../providers/certificates/ordering/desk.ts'
import { ORDERING_LEASE, Orderer } from '../../../../providers/certificates/ordering/orderer.ts'
import type { Solver } from '../../../../providers/certificates/ordering/solver.ts'
import type { Ordering } from '../../../../providers/certificates/ordering/status.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import type { Host } from '../../../contract/host.ts'
import { explained, type Finding, findingsOf } from '../../../findings/finding.ts'
import { CERTIFICATE_CODES } from '../codes.ts'
import type { CertificatesOptions } from '../settings.ts'
import { ORDERING_CODES } from './codes.ts'
import { Lookout } from './lookout.ts'
import { addOrderingRoutes } from './routes.ts'
import { wishesOf } from './wishes.ts'

const findingsModule = onFirstUse<typeof import('./findings.ts')>(import.meta, './findings.ts')

const finding = findingsOf(ORDERING_CODES)

/** Orders while this node holds the lease `certificates`. That lease exists only once `certificates.email` has been set. */
export function setUpOrdering(
  host: Host<CertificatesOptions>,
  store: CertificateStore,
  solvers: readonly Solver[],
): Ordering {
  const { leases, clock, log, metrics } = host
  const book = new OrderBook(host.keys, host)
  const lookout = new Lookout(host, store, () => orderer.wake())
  const shared = { book, store, solvers, clock, settings: () => lookout.settings() }
  const desk = new OrderDesk({ ...shared, wishes: (signal) => wishesOf(host, signal) })
  const orderer: Orderer = new Orderer({
    ...shared,
    wishes: (signal) => lookout.wishes(signal),
    log,
    metrics,
  })
  host.run('the wishes for certificates', lookout)
  host.run('ordering', whileHeld(leases, ORDERING_LEASE, orderer.run.bind(orderer), { log }), {
    handsOver: true,
  })
  leases.annotate((lease) =>
    lease.name === ORDERING_LEASE && lookout.settings() === null ? { ...lease, idle: true } : lease,
  )
  addOrderingRoutes(host.routes, desk)
  host.findings.add({
    isShared: true,
    async find() {
      const survey = store.isKnown ? await desk.survey() : null
      return survey?.wishes.gap === null ? findingsModule().orderingFindings(survey, CERTIFICATE_CODES) : []
    },
    onChange: (listener) => book.onChange(['attempts', 'doubts'], listener),
  })
  host.findings.add({ find: () => ownFindings(host.node, lookout) })
  return desk
}

function ownFindings(node: string, lookout: Lookout): readonly Finding[] {
  const problem = lookout.settings()?.problem
  const { gap } = lookout
  const found: Finding[] = []
  if (problem?.code === 'order-file-unusable')
    found.push(finding(problem.code, { node, seen: problem.message, severity: 'warn' }))
  if (gap !== null)
    found.push(finding('ordering-stalled', { node, ...explained(`${node} orders nothing`, gap) }))
  return found
}
