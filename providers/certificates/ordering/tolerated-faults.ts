import type { OrderRecords } from './book.ts'
import { failureOf } from './failure.ts'
import { commit, type LeaseContext, rethrowIfInterrupted } from './lease-context.ts'
import type { NextAttempt } from './schedule.ts'
import { ChallengeError, type Solver } from './solver.ts'
import { MINUTE_MS } from './timing.ts'
import { DomainValidation } from './validation.ts'
import type { PlannedOrder } from './view.ts'

/** How often the lease holder checks whether a tolerated fault still exists. */
export const RECHECK_MS = 10 * MINUTE_MS
const FAILURES_BEFORE_LENIENCY = 3

type ToleratedFault = NonNullable<ReturnType<OrderRecords['doubts']['get']>>

/**
 * Returns the order with the solvers to use for its next attempt. If the renewal is urgent or keeps failing, these solvers
 * tolerate a fault that the CA may never see, and record it under `doubts`. Otherwise a standby host that fails to serve
 * challenges would let a certificate expire, although the CA never contacts that host.
 */
export function withSolversFor(
  wanted: PlannedOrder,
  { isUrgent, attempts }: NextAttempt,
  context: LeaseContext,
): PlannedOrder {
  if (!isUrgent && (attempts?.failures ?? 0) < FAILURES_BEFORE_LENIENCY) return wanted
  const lenient = (solver: Solver): Solver => ({
    type: solver.type,
    serves: (...args) => solver.serves(...args),
    withdraw: (...args) => solver.withdraw(...args),
    async present(...args) {
      try {
        await solver.present(...args)
      } catch (error) {
        if (!(error instanceof ChallengeError && error.mayPass)) throw error
        const { code, message } = error
        const fault = { name: wanted.id, type: solver.type, message, at: context.clock.wall() }
        await commit(context, [context.book.setting('doubts', code, fault)])
        context.log.warn(
          { name: wanted.id, code, message },
          'a challenge may fail; asking the CA all the same',
        )
      }
    },
  })
  return { ...wanted, solvers: wanted.solvers.map(lenient) }
}

/** Repeats the dry run for a tolerated fault, and updates or removes the record of the fault. @throws OrderingInterrupted */
export async function recheck(
  code: string,
  fault: ToleratedFault,
  owner: string,
  context: LeaseContext,
): Promise<void> {
  const { book, clock, solvers } = context
  const { name, type } = fault
  const problem = await new DomainValidation({ name, owner, profile: null }, context)
    .dryRun(solvers.filter((solver) => solver.type === type))
    .then(
      () => null,
      (error) => {
        rethrowIfInterrupted(context, error)
        return failureOf(error, name).problem
      },
    )
  const still = problem && [
    book.setting('doubts', problem.code, { name, type, message: problem.message, at: clock.wall() }),
  ]
  await commit(context, [book.removing('doubts', code), ...(still ?? [])])
}
