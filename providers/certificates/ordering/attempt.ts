import type { KvOperation } from '../../../consensus/client.ts'
import { wait } from '../../../runtime/wait.ts'
import { newKey } from '../acme/keys.ts'
import { problemText } from '../acme/problem.ts'
import type { AcmeAccount, Order } from '../acme/types.ts'
import type { Certificate } from '../certificate.ts'
import type { KeyedCertificate } from '../store.ts'
import type { AttemptsRecord, StoredOrder } from './book.ts'
import { type CaRequest, isAboutAccount, isRefusal, isUnanswered } from './ca.ts'
import { failureOf, isStuck, OrderFailure } from './failure.ts'
import { badCertificate, readIssued } from './issued.ts'
import { commit, type LeaseContext, rethrowIfInterrupted } from './lease-context.ts'
import { consequencesOf, renewalAfter } from './outcome.ts'
import type { NextAttempt } from './schedule.ts'
import { digestOf } from './settings.ts'
import type { Solver } from './solver.ts'
import { closeToExpiryAt, DAY_MS, HOUR_MS, MINUTE_MS, retryMs } from './timing.ts'
import { type CaSessions, validateAtStaging } from './trial.ts'
import { DomainValidation } from './validation.ts'
import type { OrderingView, PlannedOrder } from './view.ts'

/** How many attempts in a row may be interrupted before the next attempt backs off as it would after a failure. */
const INTERRUPTIONS_FREE = 3
const RESUME_MS = 1000
const FINALIZE_TRIES_MAX = 3
/** A certificate with less time left would be due again before Traefik has it. */
const LEFT_MS_MIN = 10_000
const TIMEOUT_MS_MIN = 10_000
/** The ACME errors that only a new private key can fix. */
const KEY_REFUSALS: ReadonlySet<string | null> = new Set(['badCSR', 'badPublicKey'])

/** An open order at the CA, with the account, the solver and the private key that are needed to complete it. */
interface Open {
  readonly account: AcmeAccount
  readonly order: Order
  readonly solver: Solver
  readonly key: string
}

/**
 * One attempt to obtain one certificate. Before each step that cannot be repeated, it stores what the next lease holder needs to
 * resume: the time of the attempt before contacting the CA, and the private key and the order's URL before finalizing the order.
 */
export class OrderAttempt {
  readonly #wanted: PlannedOrder
  readonly #view: OrderingView
  readonly #cas: CaSessions
  readonly #context: LeaseContext
  readonly #validator: DomainValidation
  readonly #timeoutMs: number
  /** An operator has asked again after a failure. */
  readonly #isManualRetry: boolean
  #record: AttemptsRecord
  #index: number

  constructor(
    wanted: PlannedOrder,
    turn: NextAttempt,
    { view, cas }: { view: OrderingView; cas: CaSessions },
    context: LeaseContext,
  ) {
    this.#wanted = wanted
    this.#view = view
    this.#cas = cas
    this.#context = context
    const { id, replaced } = wanted
    const { settings, book } = view
    const now = context.clock.wall()
    // One request that hangs must not use up the time that a short-lived certificate has left.
    this.#timeoutMs = Math.max(((replaced?.notAfter ?? Number.POSITIVE_INFINITY) - now) / 6, TIMEOUT_MS_MIN)
    this.#validator = new DomainValidation(
      { name: id, owner: id, profile: settings.profile, timeoutMs: this.#timeoutMs },
      context,
    )
    const { failures = 0, unfinished = 0, isStaged = false, order } = turn.attempts ?? {}
    const request = book.requests.get(id)?.index ?? 0
    this.#isManualRetry = failures > 0 && request > (turn.attempts?.request ?? 0)
    const excess = unfinished + 1 - INTERRUPTIONS_FREE
    this.#index = book.attempts.get(id)?.index ?? 0
    this.#record = {
      directory: settings.directory,
      settings: digestOf(settings),
      request,
      attemptAt: now,
      nextAttemptAt: now + (excess > 0 ? retryMs(failures + excess, wanted.previous, now) : RESUME_MS),
      failures,
      unfinished: unfinished + 1,
      isStaged,
      order,
      problem: turn.problem ?? undefined,
    }
  }

  /** Records the start of the attempt, in one transaction with the operations in `beside`. @throws OrderingInterrupted */
  begin(beside: readonly KvOperation[]): Promise<void> {
    return this.#saveRecord({}, beside)
  }

  /**
   * Obtains and stores the certificate, or records the failure. Returns `issued` or the code of the problem.
   * @throws OrderingInterrupted
   */
  async run(): Promise<string> {
    const { log, book, store, clock } = this.#context
    const { id: name } = this.#wanted
    try {
      const { certificate, key } = await this.#obtain()
      await commit(this.#context, [
        book.expecting('attempts', name, this.#index),
        store.storing({ certificate, key }),
        store.storingPendingKey(name, null),
        book.setting('renewals', certificate.id, renewalAfter(certificate, this.#view, clock.wall())),
        book.removing('attempts', name),
        book.removing('requests', name),
        book.removing('outage', 'ca'),
      ])
      log.info({ name, notAfter: new Date(certificate.notAfter).toISOString() }, 'got a certificate')
      return 'issued'
    } catch (error) {
      rethrowIfInterrupted(this.#context, error)
      const failure = failureOf(error, name)
      const { record, operations } = await consequencesOf(failure, this.#wanted, this.#record, this.#context)
      await this.#saveRecord(record, operations)
      const nextAttemptAt = new Date(record.nextAttemptAt).toISOString()
      log.warn({ name, ...failure.problem, failures: record.failures, nextAttemptAt }, 'an order has failed')
      return failure.problem.code
    }
  }

  async #obtain(): Promise<KeyedCertificate> {
    const { problem } = this.#view.settings
    if (problem !== null) throw new OrderFailure(problem, { isOutage: true })
    const resumed = await this.#resume()
    // A resumed order can yield an expired certificate if the cluster was down for longer than its lifetime.
    if (resumed !== null && this.#lasts(resumed.certificate)) return resumed
    const opened = await this.#open()
    const certificate = await this.#complete(opened)
    if (this.#lasts(certificate)) return { certificate, key: opened.key }
    throw badCertificate(
      `ends at ${new Date(certificate.notAfter).toISOString()}; is the clock of this node right?`,
    )
  }

  /**
   * Completes the order of an earlier attempt, or returns null if a new order is needed. The earlier order stays in the record
   * until the CA has opened the new one.
   */
  async #resume(): Promise<KeyedCertificate | null> {
    const { id, solvers } = this.#wanted
    const { store, clock, log } = this.#context
    const { production: ca } = this.#cas
    const noted = this.#record.order
    const key = store.pendingKey(id)
    const solver = solvers.find(({ type }) => type === noted?.challenge) ?? solvers[0]
    if (noted === undefined || key === null || solver === undefined) return null
    const account = await ca.account()
    if (account.url !== noted.account) return null
    let mayHaveIssued = true
    try {
      const order = await ca.ask(
        (client, signal) => client.order(account, noted.url, signal),
        this.#timeoutMs,
      )
      mayHaveIssued = order.status === 'valid' || order.status === 'processing'
      // An expired order is replaced without counting a failure. An order that became invalid between two attempts does count,
      // and `#complete` finds out why it failed.
      if (!mayHaveIssued && (order.expiresAt ?? Number.POSITIVE_INFINITY) <= clock.wall()) return null
      log.info({ name: id, status: order.status, event: 'order-resumed' }, 'resuming an order')
      return { certificate: await this.#complete({ account, order, solver, key }), key }
    } catch (error) {
      rethrowIfInterrupted(this.#context, error)
      if (isAboutAccount(error) && (await ca.successorOf(account)) !== null) return null
      const failure = failureOf(error, id)
      if (!isStuck(failure) || !this.#isOverdue(noted, mayHaveIssued, failure)) throw error
      log.warn({ name: id, ...failure.problem }, 'an order is stuck; trying a new one')
      return null
    }
  }

  /**
   * Whether to abandon a stuck order for a new one. A finalized order is given more time, because the CA may have issued its
   * certificate already and a new order would issue a second one.
   */
  #isOverdue({ openedAt }: StoredOrder, mayHaveIssued: boolean, { consequences }: OrderFailure): boolean {
    const { replaced } = this.#wanted
    const now = this.#context.clock.wall()
    if (this.#isManualRetry) return true
    // An apparent outage of the CA may affect only this order. A new order is worth trying only if the certificate expires soon.
    if (consequences.isOutage && (replaced === null || now < closeToExpiryAt(replaced))) return false
    const leftMs = (replaced?.notAfter ?? Number.POSITIVE_INFINITY) - openedAt
    return now - openedAt >= Math.min(mayHaveIssued ? DAY_MS : HOUR_MS, leftMs / 4)
  }

  async #open(): Promise<Open> {
    const { store, book, clock, log } = this.#context
    const { id: name, solvers, replaced } = this.#wanted
    const { production: ca, staging } = this.#cas
    const [validator, view] = [this.#validator, this.#view]
    const solver = await validator.dryRun(solvers)
    await ca.check(this.#timeoutMs)
    if (this.#record.isStaged)
      await validateAtStaging(staging, { name, validator, solver, view }, this.#context)
    const unusedKey = await newKey(view.settings.keyType)
    const isSuccessor =
      replaced?.names.includes(name) && (replaced.directory ?? ca.directory) === ca.directory
    const { account, order } = await validator.open(ca, isSuccessor && replaced ? replaced.chain : null)
    if (order.names.join() !== name)
      throw new OrderFailure({
        code: 'ca-refuses',
        message: `the CA made an order for "${order.names.join(', ')}"`,
      })
    // The CA may return the stored order again. Its key is then kept, because a finalize request with that key may still be in
    // flight.
    const key = (order.url === this.#record.order?.url && store.pendingKey(name)) || unusedKey
    const noted = { url: order.url, account: account.url, challenge: solver.type, openedAt: clock.wall() }
    await this.#saveRecord({ order: noted }, [
      store.storingPendingKey(name, key),
      book.removing('outage', 'ca'),
    ])
    log.info({ name, challenge: solver.type }, 'ordered a certificate')
    return { account, order, solver, key }
  }

  async #complete(open: Open): Promise<Certificate> {
    const { account, solver, key } = open
    const { production: ca } = this.#cas
    let { order } = open
    const read: CaRequest<Order> = (client, signal) => client.order(account, open.order.url, signal)
    if (order.status === 'pending' || order.status === 'invalid') {
      await this.#validator.authorize(ca, account, order, solver)
      order = await this.#validator.poll(ca, read, ({ status }) => status !== 'pending')
    }
    if (order.status === 'ready') order = await this.#finalize({ ...open, order }, read)
    if (order.status === 'processing') {
      await wait(this.#context, Math.min(order.retryAfterMs ?? 0, MINUTE_MS))
      order = await this.#validator.poll(ca, read, ({ status }) => status !== 'processing')
    }
    const { certificateUrl: url, problem, status } = order
    if (status !== 'valid' || url === null) {
      const message = `the CA has ended the order as ${status}${problem ? ` with ${problemText(problem)}` : ''}`
      throw new OrderFailure({ code: 'ca-refuses', message }, { endsOrder: true })
    }
    const chain = await ca.ask((client, signal) => client.chain(account, url, signal), this.#timeoutMs)
    const certificate = readIssued(chain, this.#wanted.id, key, ca.directory)
    await this.#awaitStart(certificate)
    return certificate
  }

  /**
   * Sends the certificate signing request. After a refusal or a lost response it reads the order to learn what has happened.
   * Retrying is safe, because a CA issues at most one certificate for an order.
   */
  async #finalize({ account, order, key }: Open, read: CaRequest<Order>): Promise<Order> {
    const { production: ca } = this.#cas
    for (let tries = 1; ; tries++) {
      try {
        return await ca.send(
          (client, signal) => client.finalize(account, order, key, signal),
          this.#timeoutMs,
        )
      } catch (error) {
        if (!isRefusal(error) && !isUnanswered(error)) throw error
        await wait(this.#context, 1000)
        const now = await ca.ask(read, this.#timeoutMs)
        if (now.status === 'processing' || now.status === 'valid') return now
        if (now.status !== 'ready' || (isRefusal(error) && KEY_REFUSALS.has(error.type)))
          throw new OrderFailure(failureOf(error, this.#wanted.id).problem, { endsOrder: true })
        if (isRefusal(error) || tries === FINALIZE_TRIES_MAX) throw error
      }
    }
  }

  /**
   * Waits up to a minute for a new certificate to become valid, so that it does not replace a valid certificate too early. If it
   * starts later, the attempt fails but the order stays open, and a later attempt downloads the same certificate.
   */
  async #awaitStart({ notBefore }: Certificate): Promise<void> {
    const earlyMs = notBefore - this.#context.clock.wall()
    if (earlyMs > MINUTE_MS) {
      const from = `is valid only from ${new Date(notBefore).toISOString()}; is the clock of this node right?`
      throw new OrderFailure(badCertificate(from).problem)
    }
    if (earlyMs > 0) await wait(this.#context, earlyMs)
  }

  #lasts({ notAfter }: Certificate): boolean {
    return notAfter - this.#context.clock.wall() >= LEFT_MS_MIN
  }

  /** Updates the record of this attempt. It uses compare-and-set, because an earlier write that timed out may still be committed. */
  async #saveRecord(change: Partial<AttemptsRecord>, beside: readonly KvOperation[]): Promise<void> {
    const { book } = this.#context
    const { id } = this.#wanted
    const record = { ...this.#record, ...change }
    this.#index = await commit(this.#context, [
      book.replacing('attempts', id, record, this.#index),
      ...beside,
    ])
    this.#record = record
  }
}
