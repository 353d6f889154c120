import { isDeepStrictEqual } from 'node:util'
import { heldLease, whileHeld } from '../../../../consensus/client.ts'
import { OrderBook } from '../../../../providers/certificates/ordering/book.ts'
import { OrderDesk } from '../../../../providers/certificates/ordering/desk.ts'
import { ORDERING_LEASE, Orderer } from '../../../../providers/certificates/ordering/orderer.ts'
import type { Wishes } from '../../../../providers/certificates/ordering/plan.ts'
import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import type { Solver } from '../../../../providers/certificates/ordering/solver.ts'
import type { Ordering } from '../../../../providers/certificates/ordering/status.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'
import { explained, findingsOf } from '../../../findings/finding.ts'
import { CERTIFICATES } from '../feature.ts'
import type { CertificatesOptions } from '../settings.ts'
import { ORDERING_CODES } from './codes.ts'
import { fitnessMeta, orderingPolicy } from './eligibility.ts'
import { orderingFindings } from './findings.ts'
import { readOrderSettings } from './own-settings.ts'
import { addOrderingRoutes } from './routes.ts'
import { wishesOf } from './wishes.ts'

/** How often the holder compares the wishes, and how often the other nodes read their files. */
const HOLDER_LOOK_MS = 1000
const LOOK_MS = 5000
const finding = findingsOf(ORDERING_CODES)

/** Orders while this node holds the lease `certificates`. That lease exists only once `certificates.email` has been set. */
export function setUpOrdering(
  host: Host<CertificatesOptions>,
  store: CertificateStore,
  solvers: readonly Solver[],
): Ordering {
  const { node, leases, client, clock, log } = host
  /** The settings with their files, and the options from which they were read. */
  let own: { readonly options: CertificatesOptions; readonly settings: OrderSettings | null } | null = null
  /** Null unless this node holds the lease. */
  let seen: Wishes | null = null
  let isCandidate = false
  const book = new OrderBook(host.keys, host)
  const settings = (): OrderSettings | null =>
    host.options().email === null ? null : (own?.settings ?? null)
  const wishes = (signal: AbortSignal): Promise<Wishes> => wishesOf(host, signal)
  const desk = new OrderDesk({ book, store, solvers, settings, wishes, clock })
  const holdersWishes = async (signal: AbortSignal): Promise<Wishes> => {
    const all = await wishes(signal)
    if (!leases.mayHold(ORDERING_LEASE)) return { ...all, gap: 'it passes the lease on' }
    // New names must not go to the CA of the old settings.
    return isDeepStrictEqual(own?.options, host.options())
      ? all
      : { ...all, gap: 'it reads its new settings' }
  }
  const orderer = new Orderer({
    book,
    store,
    solvers,
    settings,
    wishes: holdersWishes,
    clock,
    log,
    metrics: host.metrics,
  })

  const look = async (signal: AbortSignal): Promise<number> => {
    const before = [own, seen]
    const options = host.options()
    own = { options, settings: await readOrderSettings(options, { node, store }) }
    if (own.settings !== null) {
      const seesRouters = host.views.traefik !== undefined
      host.meta.set(fitnessMeta({ settings: own.settings, hasLocked: store.locked.length > 0, seesRouters }))
      if (!isCandidate)
        leases.define(ORDERING_LEASE, orderingPolicy({ ...host, status: () => client.status() }))
      isCandidate = true
    }
    seen = own.settings !== null && heldLease(leases, ORDERING_LEASE) ? await holdersWishes(signal) : null
    if (!isDeepStrictEqual(before, [own, seen])) orderer.wake()
    return own.settings === null ? Number.POSITIVE_INFINITY : seen === null ? LOOK_MS : HOLDER_LOOK_MS
  }
  const looking = new Loop(
    { retryMs: LOOK_MS },
    {
      step: look,
      watch: (wake) => [leases.onChange(() => isCandidate && wake())],
      failed: (err) => log.warn({ err }, 'cannot tell which certificates are wanted'),
    },
  )
  host.onConfig(looking.wake)
  host.run('the wishes for certificates', { start: async () => looking.start(), stop: () => looking.stop() })
  const run = orderer.run.bind(orderer)
  host.run('ordering', whileHeld(leases, ORDERING_LEASE, run, { log }), { handsOver: true })
  leases.annotate((lease) =>
    lease.name === ORDERING_LEASE && settings() === null ? { ...lease, idle: true } : lease,
  )

  addOrderingRoutes(host.routes, desk)
  host.findings.add({
    isShared: true,
    async find() {
      const survey = store.isKnown ? await desk.survey() : null
      return survey === null || survey.wishes.gap !== null
        ? []
        : orderingFindings(survey, CERTIFICATES.codes ?? {})
    },
    onChange: (listener) => book.onChange(listener),
  })
  host.findings.add({
    find() {
      const { problem = null } = settings() ?? {}
      const unfit = problem?.code === 'order-file-unusable' ? [problem.message] : []
      return [
        ...unfit.map((seen) => finding('order-file-unusable', { node, seen, severity: 'warn' })),
        ...(seen?.gap
          ? [finding('ordering-stalled', { node, ...explained(`${node} orders nothing`, seen.gap) })]
          : []),
      ]
    },
  })
  return desk
}
