import type { CaSession } from './ca.ts'
import { failureOf, OrderFailure } from './failure.ts'
import { commit, type LeaseContext, rethrowIfInterrupted } from './lease-context.ts'
import { whyUnorderable } from './names.ts'
import type { Solver } from './solver.ts'
import type { TrialResult } from './status.ts'
import { DomainValidation } from './validation.ts'
import { limitName, needsDns, type OrderingView, solversFor } from './view.ts'

/** The sessions with the configured production and staging CAs. */
export interface CaSessions {
  readonly production: CaSession
  readonly staging: CaSession | null
}

interface StagingRun {
  readonly name: string
  readonly validator: DomainValidation
  readonly solver: Solver
  readonly view: OrderingView
}

/**
 * Validates a name at the staging CA. The order is never finalized, so no staging certificate exists that could be served.
 * Returns false if there is no staging CA or it gave no result, because a problem of the staging CA must not block a real order.
 * @throws OrderFailure if the validation has failed, OrderingInterrupted
 */
export async function validateAtStaging(
  staging: CaSession | null,
  run: StagingRun,
  context: LeaseContext,
): Promise<boolean> {
  const { name, validator, solver, view } = run
  if (staging === null) return false
  const limit = limitName(staging.directory, 'account')
  if ((view.book.limits.get(limit)?.until ?? 0) > context.clock.wall()) return false
  try {
    const { account, order } = await validator.open(staging, null)
    await validator.authorize(staging, account, order, solver)
    return true
  } catch (error) {
    rethrowIfInterrupted(context, error)
    const { problem, consequences } = failureOf(error, name)
    const { validation } = consequences
    // A CAA error is ignored, because a CAA record that allows only the production account rejects the staging account.
    if (validation !== undefined && validation !== 'caa')
      throw new OrderFailure({ ...problem, message: `at the staging CA, ${problem.message}` }, { validation })
    context.log.warn({ name, ...problem }, 'the staging CA gives no verdict')
    if (consequences.limit !== undefined) {
      const until = context.clock.wall() + consequences.limit.ms
      await commit(context, [context.book.setting('limits', limit, { until, problem })])
    }
    return false
  }
}

/** Tests everything that an order needs, without opening an order at the production CA. @throws OrderingInterrupted */
export async function runTrial(
  { name, owner }: { readonly name: string; readonly owner: string },
  { view, cas }: { readonly view: OrderingView; readonly cas: CaSessions },
  context: LeaseContext,
): Promise<TrialResult> {
  const { settings } = view
  const reason = whyUnorderable(name, settings.directory)
  const solvers = reason === null ? await solversFor(name, settings, context.solvers, context.signal) : []
  let challenge = solvers[0]?.type ?? null
  try {
    if (reason !== null) throw new OrderFailure({ code: 'name-not-orderable', message: reason })
    if (solvers.length === 0) throw new OrderFailure(needsDns(name))
    if (settings.problem !== null) throw new OrderFailure(settings.problem)
    const validator = new DomainValidation({ name, owner, profile: settings.profile }, context)
    const solver = await validator.dryRun(solvers)
    challenge = solver.type
    const limit = view.book.limits.get(limitName(settings.directory, 'account'))
    if (limit !== undefined && limit.until > context.clock.wall()) throw new OrderFailure(limit.problem)
    await cas.production.reach()
    await cas.production.check()
    const isStaged = await validateAtStaging(cas.staging, { name, validator, solver, view }, context)
    return { name, challenge, isStaged, problem: null }
  } catch (error) {
    rethrowIfInterrupted(context, error)
    return { name, challenge, isStaged: false, problem: failureOf(error, name).problem }
  }
}
