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
/** ZeroSSL at times says to ask again in a day, and is done within minutes. */
const RETRY_AFTER_MS_MAX = MINUTE_MS
const VALIDATE_TRIES_MAX = 3

interface ValidationOptions {
  /** The name or wildcard to prove. */
  readonly name: string
  /** What the records of its challenges belong to. */
  readonly owner: string
  readonly profile: string | null
  /** How long each answer of the CA may take. */
  readonly timeoutMs?: number
}

/** Shows that the cluster controls one name: to itself, or to a CA. Each call throws what `failureOf` reads, or OrderingInterrupted. */
export class DomainValidation {
  readonly #options: ValidationOptions
  readonly #context: LeaseContext

  constructor(options: ValidationOptions, context: LeaseContext) {
    this.#options = options
    this.#context = context
  }

  /** Answers the first of the solvers that can publish a made-up challenge. No CA is asked. */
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
      // Some CAs answer a certificate that they do not know with a server error.
      const isFault = isUnanswered(error) && error instanceof AcmeError && error.type === 'serverInternal'
      if (successor === null && !(replaces !== null && (isRefusal(error) || isFault))) throw error
      return open(successor ?? account, null)
    }
  }

  /** Has the CA validate what the order still lacks. It goes on wherever an earlier holder has stopped. */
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

  /** Asks until the answer is final, as often as the CA wants but at least once a minute, and for three minutes at most. */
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

  /** The CA may have been told already, by a dead holder or by a request whose answer was lost. Its authorization knows. */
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

  /** The record comes first and goes last, so that the next holder withdraws what this one could not. */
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
    // If this fails, the CA may still be looking. The next attempt takes the challenge over, or the dispatcher withdraws it.
    const result = await work()
    await withdraw(this.#context, solver, challenge)
    return result
  }
}

/** Removes an answer and its record. If the solver fails, the record stays for a later try. @throws OrderingInterrupted */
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
