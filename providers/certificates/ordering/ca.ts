import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { wait } from '../../../runtime/wait.ts'
import { AcmeClient } from '../acme/client.ts'
import { AcmeError } from '../acme/errors.ts'
import type { AcmeCollaborators } from '../acme/exchange.ts'
import { newKey } from '../acme/keys.ts'
import type { AcmeAccount } from '../acme/types.ts'
import type { Account } from '../store.ts'
import { failureOf, OrderFailure } from './failure.ts'
import {
  commit,
  interrupt,
  type LeaseContext,
  OrderingInterrupted,
  rethrowIfInterrupted,
} from './lease-context.ts'
import type { OrderSettings } from './settings.ts'

/** One request to the CA. */
export type CaRequest<T> = (client: AcmeClient, signal: AbortSignal) => Promise<T>

/** The delays before the retries of a request that received no response. */
const AGAIN_MS = [1000, 3000]

/** Sends the lease holder's requests to one CA, and manages the cluster's ACME account at that CA. */
export class CaSession {
  readonly directory: string
  readonly #settings: OrderSettings
  readonly #context: LeaseContext
  readonly #client: AcmeClient
  /** Serializes access to the account, so that orders that start together do not each create an account. */
  readonly #accounts = new SerialQueue()

  constructor(
    directory: string,
    settings: OrderSettings,
    context: LeaseContext & Partial<Pick<AcmeCollaborators, 'send'>>,
  ) {
    this.directory = directory
    this.#settings = settings
    this.#context = context
    this.#client = new AcmeClient({ directoryUrl: directory, roots: settings.roots }, context)
  }

  /** Sends a request once, provided that this node still holds the lease. @throws AcmeError, OrderingInterrupted */
  async send<T>(request: CaRequest<T>, timeoutMs = Number.POSITIVE_INFINITY): Promise<T> {
    const { lease, clock, signal } = this.#context
    if (!lease.holds()) throw new OrderingInterrupted('the lease has passed on')
    if (!Number.isFinite(timeoutMs)) return request(this.#client, signal)
    const late = new AbortController()
    const message = `the CA "${new URL(this.directory).host}" did not answer within ${Math.round(timeoutMs / 1000)} s`
    const timer = clock.after(timeoutMs, () => late.abort(new AcmeError('ACME_OUTCOME_UNKNOWN', message)))
    return request(this.#client, AbortSignal.any([signal, late.signal])).finally(() => timer.cancel())
  }

  /** Sends a request that is safe to repeat, and retries up to twice if no response arrives. */
  async ask<T>(request: CaRequest<T>, timeoutMs?: number): Promise<T> {
    for (const pauseMs of AGAIN_MS) {
      try {
        return await this.send(request, timeoutMs)
      } catch (error) {
        if (!isUnanswered(error)) throw error
      }
      await wait(this.#context, pauseMs)
    }
    return this.send(request, timeoutMs)
  }

  /** Tests that the CA is reachable now; `check` may use a cached directory. @throws OrderFailure, OrderingInterrupted */
  async reach(): Promise<void> {
    await this.#ofAllNames(() => this.ask((client, signal) => client.directory(signal, 0)))
  }

  /**
   * Checks that the CA offers the configured profile, and that external account binding is set if the CA requires it. It creates
   * nothing at the CA.
   * @throws OrderFailure, OrderingInterrupted
   */
  async check(timeoutMs?: number): Promise<void> {
    const { profile, externalAccount } = this.#settings
    const offer = await this.#ofAllNames(() =>
      this.ask((client, signal) => client.directory(signal), timeoutMs),
    )
    const refuse = (code: string, message: string) => new OrderFailure({ code, message }, { isOutage: true })
    if (profile !== null && !offer.profiles.includes(profile)) {
      const offered = offer.profiles.map((each) => `"${each}"`).join(', ') || 'none'
      throw refuse('ca-refuses', `the CA has no profile "${profile}"; it offers ${offered}`)
    }
    const hasAccount = this.#context.store.account(this.directory)?.url
    if (offer.externalAccountRequired && externalAccount === null && !hasAccount)
      throw refuse('ca-account-refused', 'the CA wants external account binding, and none is set')
  }

  /** Returns the stored account, or registers one if there is none. @throws OrderFailure, OrderingInterrupted */
  account(): Promise<AcmeAccount> {
    return this.#withAccount((stored) =>
      stored?.url ? { ...stored, url: stored.url } : this.#register(stored),
    )
  }

  /**
   * Returns a replacement for an account that the CA has forgotten or closed, or null if the account is still valid.
   * @throws OrderFailure, OrderingInterrupted
   */
  successorOf(account: AcmeAccount): Promise<AcmeAccount | null> {
    return this.#withAccount(async (stored) => {
      if (!stored?.url) return this.#register(stored)
      if (stored.url !== account.url || stored.key !== account.key) return { ...stored, url: stored.url }
      const known = await this.ask((client, signal) => client.findAccount(account.key, signal)).catch(
        (error) => {
          if (isAboutAccount(error)) return null
          throw error
        },
      )
      if (known?.status === 'valid')
        return known.url === account.url ? null : this.#store({ url: known.url, key: account.key })
      this.#context.log.warn('the CA no longer knows the account of the cluster; making a new one')
      return this.#register(null)
    })
  }

  #withAccount<T>(use: (stored: Account | null) => T | Promise<T>): Promise<T> {
    const { store, signal } = this.#context
    return this.#accounts.run(async () => {
      await store.refresh({ signal }).catch(interrupt)
      return this.#ofAllNames(async () => use(store.account(this.directory)), 'ca-account-refused')
    })
  }

  /**
   * Registers an account. The account key is stored first: the CA returns the same account for the same key, so a crash during
   * the registration does not create a second account.
   */
  async #register(stored: Account | null): Promise<AcmeAccount> {
    const { key } = stored ?? (await this.#store({ url: null, key: await newKey() }))
    const { url } = await this.ask((client, signal) => client.createAccount(key, this.#settings, signal))
    this.#context.log.info({ ca: new URL(this.directory).host }, 'made an account at the CA')
    return this.#store({ url, key })
  }

  async #store<T extends Account>(account: T): Promise<T> {
    await commit(this.#context, [this.#context.store.storingAccount(this.directory, account)])
    return account
  }

  /** Runs a step that does not depend on the ordered name, and reports its failure as an outage or as a rate limit of the account. */
  async #ofAllNames<T>(work: () => Promise<T>, codeOfRefusal = 'ca-refuses'): Promise<T> {
    try {
      return await work()
    } catch (error) {
      rethrowIfInterrupted(this.#context, error)
      const { problem, consequences } = failureOf(error, new URL(this.directory).host)
      const limit = consequences.limit && { limit: { ...consequences.limit, scope: 'account' as const } }
      const code = problem.code === 'ca-refuses' ? codeOfRefusal : problem.code
      throw new OrderFailure({ ...problem, code }, { isOutage: !limit, ...limit })
    }
  }
}

/** Whether a request may have been lost or hit a temporary error, and the CA sent no Retry-After. */
export function isUnanswered(error: unknown): boolean {
  if (!(error instanceof AcmeError) || error.retryAfterMs) return false
  return error.code === 'ACME_UNAVAILABLE' || error.code === 'ACME_OUTCOME_UNKNOWN'
}

/** Whether the CA has refused a request without a Retry-After. */
export function isRefusal(error: unknown): error is AcmeError {
  return error instanceof AcmeError && error.code === 'ACME_REFUSED' && !error.retryAfterMs
}

/** Whether a refusal may mean that the account is gone. */
export function isAboutAccount(error: unknown): boolean {
  return isRefusal(error) && (error.type === 'accountDoesNotExist' || error.type === 'unauthorized')
}
