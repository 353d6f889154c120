import type { Ca } from './ca.ts'
import { failureOf, OrderFailure } from './failure.ts'
import { whyUnorderable } from './names.ts'
import { Proof } from './proof.ts'
import type { Solver } from './solver.ts'
import type { TrialResult } from './status.ts'
import { limitName, needsDns, type Survey, solversFor } from './survey.ts'
import { commit, passInterruption, type Tenure } from './tenure.ts'

/** The CAs of the present settings. */
export interface Cas {
  readonly production: Ca
  readonly staging: Ca | null
}

interface Rehearsal {
  readonly name: string
  readonly proof: Proof
  readonly solver: Solver
  readonly survey: Survey
}

/**
 * Has the staging CA validate a name. The order is never finalized, so no certificate of that CA exists that could be served. Answers
 * false if that CA has given no verdict, because its own trouble must not hold up an order.
 * @throws OrderFailure if the validation has failed, Interrupted
 */
export async function validateAtStaging(
  staging: Ca | null,
  rehearsal: Rehearsal,
  tenure: Tenure,
): Promise<boolean> {
  const { name, proof, solver, survey } = rehearsal
  if (staging === null) return false
  const limit = limitName(staging.directory, 'account')
  if ((survey.book.limits.get(limit)?.until ?? 0) > tenure.clock.wall()) return false
  try {
    const { account, order } = await proof.open(staging, null)
    await proof.authorize(staging, account, order, solver)
    return true
  } catch (error) {
    passInterruption(tenure, error)
    const { problem, consequences } = failureOf(error, name)
    const { validation } = consequences
    // A CAA record that names the production account shuts out the one at the staging CA.
    if (validation !== undefined && validation !== 'caa')
      throw new OrderFailure({ ...problem, message: `at the staging CA, ${problem.message}` }, { validation })
    tenure.log.warn({ name, ...problem }, 'the staging CA gives no verdict')
    if (consequences.limit !== undefined) {
      const until = tenure.clock.wall() + consequences.limit.ms
      await commit(tenure, [tenure.book.setting('limits', limit, { until, problem })])
    }
    return false
  }
}

/** Tries all that an order needs and that costs nothing at the production CA. @throws Interrupted */
export async function runTrial(
  { name, owner }: { readonly name: string; readonly owner: string },
  { survey, cas }: { readonly survey: Survey; readonly cas: Cas },
  tenure: Tenure,
): Promise<TrialResult> {
  const { settings } = survey
  const reason = whyUnorderable(name, settings.directory)
  const solvers = reason === null ? await solversFor(name, settings, tenure.solvers, tenure.signal) : []
  let challenge = solvers[0]?.type ?? null
  try {
    if (reason !== null) throw new OrderFailure({ code: 'name-not-orderable', message: reason })
    if (solvers.length === 0) throw new OrderFailure(needsDns(name))
    if (settings.problem !== null) throw new OrderFailure(settings.problem)
    const proof = new Proof({ name, owner, profile: settings.profile }, tenure)
    const solver = await proof.dryRun(solvers)
    challenge = solver.type
    const limit = survey.book.limits.get(limitName(settings.directory, 'account'))
    if (limit !== undefined && limit.until > tenure.clock.wall()) throw new OrderFailure(limit.problem)
    await cas.production.reach()
    await cas.production.check()
    const isStaged = await validateAtStaging(cas.staging, { name, proof, solver, survey }, tenure)
    return { name, challenge, isStaged, problem: null }
  } catch (error) {
    passInterruption(tenure, error)
    return { name, challenge, isStaged: false, problem: failureOf(error, name).problem }
  }
}
