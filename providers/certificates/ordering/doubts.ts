import type { Book } from './book.ts'
import { failureOf } from './failure.ts'
import { Proof } from './proof.ts'
import type { Turn } from './schedule.ts'
import { ChallengeError, type Solver } from './solver.ts'
import type { Planned } from './survey.ts'
import { commit, passInterruption, type Tenure } from './tenure.ts'
import { MINUTE_MS } from './timing.ts'

/** How often the holder looks whether a fault that it has passed over is still there. */
export const RECHECK_MS = 10 * MINUTE_MS
const FAILURES_BEFORE_LENIENCY = 3

type Doubt = NonNullable<ReturnType<Book['doubts']['get']>>

/**
 * The certificate with the solvers for this turn. A standby host that swallows challenges must not let a certificate expire if the CA
 * never goes there. So once time is short or attempts keep failing, they pass over a fault that the CA may not meet, and note it.
 */
export function withSolversFor(wanted: Planned, { isUrgent, attempts }: Turn, tenure: Tenure): Planned {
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
        const doubt = { name: wanted.id, type: solver.type, message, at: tenure.clock.wall() }
        await commit(tenure, [tenure.book.setting('doubts', code, doubt)])
        tenure.log.warn(
          { name: wanted.id, code, message },
          'a challenge may fail; asking the CA all the same',
        )
      }
    },
  })
  return { ...wanted, solvers: wanted.solvers.map(lenient) }
}

/** Repeats the dry run that has met a fault, and forgets the fault if it is gone. @throws Interrupted */
export async function recheck(code: string, doubt: Doubt, owner: string, tenure: Tenure): Promise<void> {
  const { book, clock, solvers } = tenure
  const { name, type } = doubt
  const problem = await new Proof({ name, owner, profile: null }, tenure)
    .dryRun(solvers.filter((solver) => solver.type === type))
    .then(
      () => null,
      (error) => {
        passInterruption(tenure, error)
        return failureOf(error, name).problem
      },
    )
  const still = problem && [
    book.setting('doubts', problem.code, { name, type, message: problem.message, at: clock.wall() }),
  ]
  await commit(tenure, [book.removing('doubts', code), ...(still ?? [])])
}
