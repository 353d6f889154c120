import { randomUUID } from 'node:crypto'
import type { CallOptions, KvOperation } from '../../../consensus/client.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { abortable } from '../../../runtime/wait.ts'
import { plainName, sortedNames } from '../certificate.ts'
import type { OrderRecords } from './book.ts'
import { OrderingError } from './errors.ts'
import { whyUnorderable } from './names.ts'
import { statusOf } from './schedule.ts'
import type { OrderSettings } from './settings.ts'
import type { Ordering, OrderProblem, OrderStatus, TrialResult } from './status.ts'
import type { OrderingCollaborators, OrderingView, PlannedOrder } from './view.ts'

const viewModule = onFirstUse<typeof import('./view.ts')>(import.meta, './view.ts')

import { TRIAL_MS_MAX } from './tidy.ts'

const ASKED_MAX = 1000
const TRIALS_MAX = 500
const STORE_LAG_MS = 10_000
const REFRESH_MS = 500
const NO_END = new AbortController().signal

/**
 * Serves the operators' queries and requests about ordering, on any node. It never contacts a CA: it writes the requests to the
 * replicated state, where the lease holder picks them up.
 */
export class OrderService implements Ordering {
  readonly #with: OrderingCollaborators

  constructor(collaborators: OrderingCollaborators) {
    this.#with = collaborators
  }

  /** Computes the plan from this node's copy of the replicated state. Returns null while ordering is off. */
  async view(): Promise<OrderingView | null> {
    const { book, store, clock } = this.#with
    const settings = this.#with.settings()
    if (settings === null) return null
    const records = await book.read('stale')
    // The certificate store lags slightly behind the records. Without a refresh, a certificate that was just issued would appear
    // as neither stored nor being ordered.
    const isBehind = [...records.renewals].some(
      ([id, { fingerprint, issuedAt }]) =>
        clock.wall() - issuedAt < STORE_LAG_MS && store.certificates.get(id)?.fingerprint !== fingerprint,
    )
    if (isBehind) await store.refresh({ timeoutMs: REFRESH_MS }).catch(() => {})
    return viewModule().orderingViewOf(records, settings, this.#with, NO_END)
  }

  async orders(): Promise<readonly OrderStatus[]> {
    const view = await this.view()
    return view?.plan.map((wanted) => statusOf(wanted, view)) ?? []
  }

  async order(given: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]> {
    const { book, clock, solvers } = this.#with
    const settings = this.#settings()
    const names = cleaned(given)
    for (const name of names) {
      const isServed = async () =>
        (await viewModule().solversFor(name, settings, solvers, call.signal ?? NO_END)).length > 0
      const reason =
        whyUnorderable(name, settings.directory) ??
        ((await isServed()) ? null : viewModule().needsDns(name).message)
      if (reason !== null) throw new OrderingError('ORD_BAD_NAME', `"${name}" cannot be ordered: ${reason}`)
    }
    const before = await viewModule().readFresh(this.#with, call)
    const asked = new Map([
      ...before.asked,
      ...names.map((name) => [name, { at: clock.wall(), index: 0 }] as const),
    ])
    if (asked.size > ASKED_MAX)
      throw new OrderingError(
        'ORD_TOO_MANY',
        `at most ${ASKED_MAX} names can be ordered by hand; remove some`,
      )
    const view = await this.#view({ ...before, asked }, call)
    const concerned = view.plan.filter((wanted) => wanted.names.some((name) => names.includes(name)))
    const failing = concerned.filter((wanted) => statusOf(wanted, view).state === 'failing')
    const request = (id: string) => ({
      at: clock.wall(),
      isRenewal: before.requests.get(id)?.isRenewal ?? false,
    })
    const operations = [
      ...names.map((name) => book.setting('asked', name, { at: clock.wall() })),
      ...failing.map(({ id }) => book.setting('requests', id, request(id))),
    ]
    return this.#submit(operations, concerned, call)
  }

  async renew(given: readonly string[], call: CallOptions): Promise<readonly OrderStatus[]> {
    const { book, clock } = this.#with
    this.#settings()
    const { plan } = await this.#view(await viewModule().readFresh(this.#with, call), call)
    const concerned = new Set(cleaned(given).flatMap((name) => renewable(name, plan)))
    const operations = [...concerned].map(({ id }) =>
      book.setting('requests', id, { at: clock.wall(), isRenewal: true }),
    )
    return this.#submit(operations, [...concerned], call)
  }

  async forget(given: readonly string[], call: CallOptions): Promise<readonly string[]> {
    const { book } = this.#with
    const { asked } = await book.read('consistent', call)
    const names = cleaned(given).filter((name) => asked.has(name))
    if (names.length === 0) return []
    await book.write(
      names.map((name) => book.removing('asked', name)),
      call,
    )
    // `orders` reads this node's copy, which may not have the write yet.
    await book.read('consistent', call)
    return names
  }

  async trial(given: readonly string[], signal: AbortSignal): Promise<readonly TrialResult[]> {
    const { book, clock } = this.#with
    this.#settings()
    const trials = cleaned(given).map((name) => ({ id: randomUUID(), name }))
    if (trials.length === 0) return []
    let known = (await book.read('consistent', { signal })).trials
    if (known.size + trials.length > TRIALS_MAX)
      throw new OrderingError('ORD_TOO_MANY', `at most ${TRIALS_MAX} names can be tried at once; name fewer`)
    const late = new AbortController()
    const ended = AbortSignal.any([signal, late.signal])
    const timer = clock.after(TRIAL_MS_MAX, () => late.abort())
    let change = Promise.withResolvers<void>()
    const unwatch = book.onChange(['trials'], () => change.resolve())
    try {
      await book.write(
        trials.map(({ id, name }) => book.setting('trials', id, { name, at: clock.wall() })),
        { signal },
      )
      while (!ended.aborted && !trials.every(({ id }) => known.get(id)?.result)) {
        await abortable(change.promise, ended).catch(() => {})
        change = Promise.withResolvers()
        known = (await book.read('stale')).trials
      }
    } finally {
      timer.cancel()
      unwatch()
      // If this write fails, the lease holder removes the records later.
      await book
        .write(
          trials.map(({ id }) => book.removing('trials', id)),
          {},
        )
        .catch(() => {})
    }
    const problem: OrderProblem = {
      code: 'order-failed',
      message: 'the holder of the lease has not ended the trial in time',
    }
    return trials.map(
      ({ id, name }) => known.get(id)?.result ?? { name, challenge: null, isStaged: false, problem },
    )
  }

  async #submit(
    operations: readonly KvOperation[],
    concerned: readonly PlannedOrder[],
    call: CallOptions,
  ): Promise<readonly OrderStatus[]> {
    await this.#with.book.write(operations, call)
    const view = await this.#view(await viewModule().readFresh(this.#with, call), call)
    const ids = new Set(concerned.map(({ id }) => id))
    return view.plan.filter(({ id }) => ids.has(id)).map((wanted) => statusOf(wanted, view))
  }

  #view(book: OrderRecords, call: CallOptions): Promise<OrderingView> {
    return viewModule().orderingViewOf(book, this.#settings(), this.#with, call.signal ?? NO_END)
  }

  #settings(): OrderSettings {
    const settings = this.#with.settings()
    if (settings !== null) return settings
    throw new OrderingError(
      'ORD_OFF',
      'ordering is off; turn it on with `constellation settings set certificates.email ADDRESS`',
    )
  }
}

/** Finds the orders that an operator means by a name or a certificate id. @throws OrderingError if none of them can be ordered */
function renewable(name: string, plan: readonly PlannedOrder[]): readonly PlannedOrder[] {
  const meant = plan.filter(({ id, names, covers }) =>
    [id, ...names, ...covers.map((each) => each.id)].includes(name),
  )
  const allowed = meant.filter(({ refusal }) => refusal === null)
  if (allowed.length > 0) return allowed
  const reason = meant[0]?.refusal?.message
  if (reason !== undefined) throw new OrderingError('ORD_BAD_NAME', `"${name}" cannot be ordered: ${reason}`)
  throw new OrderingError(
    'ORD_NOT_WANTED',
    `no router and no setting wants "${name}"; \`constellation certificates order\` asks for it`,
  )
}

/** Normalizes and sorts typed names, which may have capitals, a final dot or non-ASCII letters. */
function cleaned(names: readonly string[]): readonly string[] {
  return sortedNames(names.map(plainName))
}
