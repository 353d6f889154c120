import { randomBytes } from 'node:crypto'
import { wait } from '../../../runtime/wait.ts'
import { AcmeError } from '../acme/errors.ts'
import { keyAuthorization } from '../acme/keys.ts'
import { problemText } from '../acme/problem.ts'
import type { AcmeAccount, Authorization, Order } from '../acme/types.ts'
import { type CaRequest, type CaSession, isAboutAccount, isRefusal, isUnanswered } from './ca.ts'
import { failureOf, OrderFailure } from './failure.ts'
import { commit, type LeaseContext, rethrowIfInterrupted } from './lease-context.ts'
import { baseOf } from './names.ts'
import type { Challenge, Solver } from './solver.ts'
import type { OrderProblem } from './status.ts'
import { MINUTE_MS } from './timing.ts'

const POLL_MS_FIRST = 250
const POLL_MS_MAX = 5000
const POLLING_MS_MAX = 3 * MINUTE_MS
/** Caps Retry-After while polling. ZeroSSL sometimes asks for a day, although it finishes within minutes. */
const RETRY_AFTER_MS_MAX = MINUTE_MS
const VALIDATE_TRIES_MAX = 3

interface ValidationOptions {
  /** The name or wildcard to prove. */
  readonly name: string
  /** The dispatcher's task that owns the challenge records. */
  readonly owner: string
  readonly profile: string | null
  /** How long each answer of the CA may take. */
  readonly timeoutMs?: number
}

/**
 * Proves that the cluster controls one name, either in a dry run or to a CA. Each method throws OrderingInterrupted, or an error
 * that `failureOf` classifies.
 */
export class DomainValidation {
  readonly #options: ValidationOptions
  readonly #context: LeaseContext

  constructor(options: ValidationOptions, context: LeaseContext) {
    this.#options = options
    this.#context = context
  }

  /** Publishes a random challenge with each solver in turn, and returns the first solver that succeeds. It contacts no CA. */
  async dryRun(solvers: readonly Solver[]): Promise<Solver> {
    const { name } = this.#options
    const problems: OrderProblem[] = []
    for (const solver of solvers) {
      const [token = '', thumbprint] = [0, 1].map(() => randomBytes(32).toString('base64url'))
      try {
        await this.#presenting(solver, { token, keyAuthorization: `${token}.${thumbprint}` }, async () => {})
        if (problems[0])
          this.#context.log.warn({ name, ...problems[0] }, 'DNS-01 does not work; using HTTP-01')
        return solver
      } catch (error) {
        rethrowIfInterrupted(this.#context, error)
        problems.push(failureOf(error, name).problem)
      }
    }
    const [first = { code: 'order-failed', message: 'no challenge can be answered' }, also] = problems
    throw new OrderFailure({ ...first, ...(also && { also }) })
  }

  /** Opens an order, with a new account if the CA has forgotten the old one. @param replaces the chain that it renews */
  async open(ca: CaSession, replaces: string | null): Promise<{ account: AcmeAccount; order: Order }> {
    const { name, profile, timeoutMs } = this.#options
    const open = async (account: AcmeAccount, replaces: string | null) => ({
      account,
      order: await ca.send(
        (client, signal) => client.newOrder(account, { names: [name], profile, replaces }, signal),
        timeoutMs,
      ),
    })
    const account = await ca.account()
    try {
      return await open(account, replaces)
    } catch (error) {
      const successor = isAboutAccount(error) ? await ca.successorOf(account) : null
      // Some CAs respond with a server error if they do not know the certificate in `replaces`, so retry without it.
      const isFault = isUnanswered(error) && error instanceof AcmeError && error.type === 'serverInternal'
      if (successor === null && !(replaces !== null && (isRefusal(error) || isFault))) throw error
      return open(successor ?? account, null)
    }
  }

  /** Completes the pending authorizations of an order. It reads their status first, so it can resume an interrupted attempt. */
  async authorize(ca: CaSession, account: AcmeAccount, order: Order, solver: Solver): Promise<void> {
    const { name, timeoutMs } = this.#options
    for (const url of order.authorizationUrls) {
      const read: CaRequest<Authorization> = (client, signal) => client.authorization(account, url, signal)
      let authorization = await ca.ask(read, timeoutMs)
      if (authorization.name !== baseOf(name)) throw refusal(`the CA wants proof of "${authorization.name}"`)
      if (authorization.status === 'pending') {
        const challenge = authorization.challenges.find(({ type }) => type === solver.type)
        if (challenge === undefined) throw refusal(`the CA does not offer ${solver.type} for it`)
        const { token } = challenge
        const answer = { token, keyAuthorization: keyAuthorization(token, account.key) }
        authorization = await this.#presenting(solver, answer, async () => {
          if (challenge.status === 'pending') await this.#requestValidation(ca, account, challenge.url, read)
          return this.poll(ca, read, ({ status }) => status !== 'pending')
        })
      }
      const { status, problem } = authorization
      if (status === 'valid') continue
      const message = `the CA's check of ${solver.type} ${problem ? `failed with ${problemText(problem)}` : `is ${status}`}`
      const consequences = {
        endsOrder: true,
        ...(status === 'invalid' && { validation: problem?.type ?? '' }),
      }
      throw new OrderFailure({ code: 'ca-validation-failed', message }, consequences)
    }
  }

  /** Polls the CA until `isFinal` accepts the response, for at most three minutes. It obeys a Retry-After of up to one minute. */
  async poll<T extends { readonly status: string; readonly retryAfterMs: number | null }>(
    ca: CaSession,
    read: CaRequest<T>,
    isFinal: (answer: T) => boolean,
  ): Promise<T> {
    const { clock } = this.#context
    const { name, timeoutMs = Number.POSITIVE_INFINITY } = this.#options
    const deadline = clock.now() + Math.min(POLLING_MS_MAX, 2 * timeoutMs)
    for (let ownMs = POLL_MS_FIRST; ; ownMs = Math.min(2 * ownMs, POLL_MS_MAX)) {
      const answer = await ca.ask(read, timeoutMs)
      if (isFinal(answer)) return answer
      const { status, retryAfterMs } = answer
      const ms = Math.min(retryAfterMs ?? 0, RETRY_AFTER_MS_MAX)
      const pauseMs = Math.max(ms, ownMs)
      if (clock.now() + pauseMs > deadline)
        throw new OrderFailure(
          { code: 'ca-unreachable', message: `the CA takes long: the order is still ${status}` },
          {
            isSlow: true,
            ...(ms > 0 && { limit: { scope: `name/${name}`, ms: Math.min(ms, timeoutMs) } }),
          },
        )
      await wait(this.#context, pauseMs)
    }
  }

  /**
   * Asks the CA to validate a challenge. After an error it reads the authorization before retrying, because the validation may
   * have been started by a previous lease holder, or by a request whose response was lost.
   */
  async #requestValidation(
    ca: CaSession,
    account: AcmeAccount,
    url: string,
    read: CaRequest<Authorization>,
  ): Promise<void> {
    const { timeoutMs } = this.#options
    for (let tries = 1; ; tries++) {
      try {
        return await ca.send((client, signal) => client.validate(account, url, signal), timeoutMs)
      } catch (error) {
        if (!isRefusal(error) && !isUnanswered(error)) throw error
        await wait(this.#context, 1000)
        const { status, challenges } = await ca.ask(read, timeoutMs)
        if (status !== 'pending' || challenges.some((each) => each.url === url && each.status !== 'pending'))
          return
        if (tries === VALIDATE_TRIES_MAX) throw error
      }
    }
  }

  /**
   * Publishes a challenge response while `work` runs. The challenge is recorded before it is published and until it is withdrawn,
   * so that the next lease holder can clean up after a crash.
   */
  async #presenting<T>(solver: Solver, answer: Omit<Challenge, 'name'>, work: () => Promise<T>): Promise<T> {
    const { book, lease, signal, clock } = this.#context
    const { name, owner } = this.#options
    const challenge = { name: baseOf(name), ...answer }
    const record = { ...challenge, type: solver.type, owner, at: clock.wall() }
    await commit(this.#context, [book.setting('challenges', challenge.token, record)])
    await solver.present([challenge], lease, signal).catch(async (error) => {
      rethrowIfInterrupted(this.#context, error)
      await withdraw(this.#context, solver, challenge)
      throw error
    })
    // If `work` throws, the challenge stays published, because the CA may still be validating it. The next attempt reuses the
    // challenge, or the dispatcher withdraws it.
    const result = await work()
    await withdraw(this.#context, solver, challenge)
    return result
  }
}

/**
 * Withdraws a challenge response and removes its record. If the solver fails, the record stays so that the dispatcher retries.
 * @throws OrderingInterrupted
 */
export async function withdraw(context: LeaseContext, solver: Solver, challenge: Challenge): Promise<void> {
  const { name, token, keyAuthorization } = challenge
  try {
    await solver.withdraw([{ name, token, keyAuthorization }], context.lease, context.signal)
  } catch (err) {
    rethrowIfInterrupted(context, err)
    return context.log.warn({ err, name, challenge: solver.type }, 'cannot withdraw a challenge')
  }
  await commit(context, [context.book.removing('challenges', token)])
}

function refusal(message: string): OrderFailure {
  return new OrderFailure({ code: 'ca-refuses', message }, { endsOrder: true })
}
