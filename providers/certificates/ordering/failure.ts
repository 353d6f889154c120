import { messageOf } from '../../../runtime/errors.ts'
import { AcmeError } from '../acme/errors.ts'
import { baseOf, isWithin } from './names.ts'
import { ChallengeError } from './solver.ts'
import type { OrderProblem } from './status.ts'
import type { RateLimitScope } from './view.ts'

interface Consequences {
  /** Every name would meet it. */
  readonly isOutage?: boolean
  /** The CA's word on when to come again. */
  readonly limit?: { readonly scope: RateLimitScope; readonly ms: number }
  /** The CA is still at work on the order. */
  readonly isSlow?: boolean
  /** Nothing can come of the open order any more. */
  readonly endsOrder?: boolean
  /** The type of the CA's problem, if it has looked at a challenge and was not content. */
  readonly validation?: string
  /** Each further attempt may cost a certificate, so the pause is the longest at once. */
  readonly isCostly?: boolean
}

/** Why an attempt has failed, and what follows from it. */
export class OrderFailure extends Error {
  override name = 'OrderFailure'
  readonly problem: OrderProblem
  readonly consequences: Consequences

  constructor(problem: OrderProblem, consequences: Consequences = {}) {
    super(problem.message)
    this.problem = problem
    this.consequences = consequences
  }
}

/** What an error means for the order of this name. */
export function failureOf(error: unknown, name: string): OrderFailure {
  if (error instanceof OrderFailure) return error
  const message = messageOf(error)
  const failure = (code: string, consequences?: Consequences) =>
    new OrderFailure({ code, message }, consequences)
  if (error instanceof ChallengeError) return failure(error.code)
  if (!(error instanceof AcmeError)) return failure('order-failed')
  const { code, status, retryAfterMs } = error
  const limit = (scope: RateLimitScope): Consequences =>
    retryAfterMs ? { limit: { scope, ms: retryAfterMs } } : {}
  switch (code) {
    case 'ACME_RATE_LIMITED': {
      const scope = scopeOf(error, name)
      return failure('ca-rate-limit', { isOutage: scope === 'account' && !retryAfterMs, ...limit(scope) })
    }
    case 'ACME_UNTRUSTED':
      return failure('ca-untrusted', { isOutage: true })
    case 'ACME_UNAVAILABLE':
    case 'ACME_OUTCOME_UNKNOWN': {
      // A 500 or a lost answer may be about this one order.
      const isOutage = status === null ? code === 'ACME_UNAVAILABLE' : status > 501
      return failure('ca-unreachable', { isOutage, ...limit(isOutage ? 'account' : `name/${name}`) })
    }
    default:
      // A firewall or a replica that lags refuses too, so only the state of an order says that it has ended.
      return failure('ca-refuses', limit(`name/${name}`))
  }
}

/** Whether an open order gets nowhere, and the CA has neither ended it nor asked the cluster to stay away. */
export function isStuck({ problem, consequences }: OrderFailure): boolean {
  const { isSlow = false, endsOrder, limit } = consequences
  return (
    isSlow || (['ca-unreachable', 'ca-refuses'].includes(problem.code) && !endsOrder && limit === undefined)
  )
}

/** Only the CA's words say which limit it is. One that names nothing is taken for the account's, so that no other name runs into it. */
function scopeOf({ problem }: AcmeError, name: string): RateLimitScope {
  const { detail = '', subproblems = [] } = problem ?? {}
  const named = (detail.match(/[\w-]+(?:\.[\w-]+)+/g) ?? []).filter((each) => isWithin(name, [each]))
  const [domain] = named
  if (subproblems.length > 0 || /exact set|failed (authoriz|validat)/.test(detail)) return `name/${name}`
  if (domain === undefined) return 'account'
  return named.includes(baseOf(name)) && !/certificates.* issued for/.test(detail)
    ? `name/${name}`
    : `domain/${domain}`
}
