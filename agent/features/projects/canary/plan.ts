import { stepsOf } from '../../../../providers/projects/model/record.ts'
import type { ProjectShape } from '../../../../providers/projects/model/version.ts'
import type { DeployPlan } from '../api/deploy/answers.ts'

/** Adds a note to the plan of a canary with steps if no service will have two versions to compare. @param shape that of the whole project */
export function withCanaryNote(plan: DeployPlan, shape: ProjectShape): DeployPlan {
  const isCompared = ({ name, action }: DeployPlan['services'][number]): boolean =>
    action === 'side-by-side' && shape.services.some((each) => each.name === name && each.isRouted)
  if (stepsOf(plan.strategy) === undefined || plan.services.some(isCompared)) return plan
  const message =
    'no service with a route will run in both versions, so --step has nothing to compare and the deploy will wait for `projects promote`; deploy this change without --canary'
  return { ...plan, notes: [...plan.notes, { where: null, message }] }
}
