import { messageOf } from '../../../runtime/errors.ts'
import { AcmeError } from '../acme/errors.ts'
import { baseOf, isWithin } from './names.ts'
import { ChallengeError } from './solver.ts'
import type { OrderProblem } from './status.ts'
import type { RateLimitScope } from './view.ts'

interface Consequences {
  /** The failure would affect every name, so all orders back off. */
  readonly isOutage?: boolean
  /** How long the CA has asked the cluster to wait, and for which requests. */
  readonly limit?: { readonly scope: RateLimitScope; readonly ms: number }
  /** The CA is still at work on the order. */
  readonly isSlow?: boolean
  /** The open order can no longer succeed, so it is discarded together with its key. */
  readonly endsOrder?: boolean
  /** The ACME problem type, if the CA has checked a challenge and rejected it. */
  readonly validation?: string
  /** Each retry may use up a certificate of the CA's rate limit, so the backoff starts at its maximum. */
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

/** Classifies an error from the order for `name`: its finding code, and its consequences for later attempts. */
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
      // Status 500 or a lost response may concern only this order, so neither counts as an outage.
      const isOutage = status === null ? code === 'ACME_UNAVAILABLE' : status > 501
      return failure('ca-unreachable', { isOutage, ...limit(isOutage ? 'account' : `name/${name}`) })
    }
    default:
      // The order stays open, because a refusal can also come from a firewall or a lagging replica of the CA.
      return failure('ca-refuses', limit(`name/${name}`))
  }
}

/** Whether an open order makes no progress, although the CA has neither ended it nor imposed a rate limit. */
export function isStuck({ problem, consequences }: OrderFailure): boolean {
  const { isSlow = false, endsOrder, limit } = consequences
  return (
    isSlow || (['ca-unreachable', 'ca-refuses'].includes(problem.code) && !endsOrder && limit === undefined)
  )
}

/**
 * Infers the scope of a rate limit from the CA's message, because ACME has no field for it. A message that names no domain is
 * treated as a limit of the whole account, so that other orders do not hit the same limit.
 */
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
