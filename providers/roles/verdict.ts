import { hash } from 'node:crypto'
import { LIMITS } from '../../discovery/catalog/limits.ts'
import type { CheckStatus, HealthCheck } from '../../discovery/catalog/types.ts'
import type { DatabaseRole, RoleAnswer } from './driver.ts'
import { RoleError } from './errors.ts'

/** The `type` of a role check. */
export const ROLE_CHECK = 'role'

/** The tag of an instance, and what its check shows. */
export interface RoleVerdict {
  readonly role: DatabaseRole | null
  readonly status: CheckStatus
  readonly output: string
}

/** Whether the agents are asked to form a set of the service, and whether they have begun. */
export type SetStage = 'unwanted' | 'wanted' | 'begun'

/**
 * What follows from the last result. A database that the agent cannot ask may serve its clients well, so that is only a warning.
 * A copy that is meant to join a set calls itself a primary until then. It gets no tag, or clients would write to it.
 */
export function roleVerdictOf(result: RoleAnswer | RoleError | null, stage: SetStage): RoleVerdict {
  const none = (status: CheckStatus, why: string): RoleVerdict => ({
    role: null,
    status,
    output: `no role: ${why}`,
  })
  if (result === null) return none('warning', 'it has not been asked yet')
  if (result instanceof RoleError)
    return none(result.code === 'ROL_FAILED' ? 'critical' : 'warning', result.message)
  if (result.alone !== undefined && stage === 'begun')
    return none('critical', 'it is not in the set of its service; see constellation roles')
  if (result.alone === 'empty' && stage === 'wanted')
    return none('warning', 'its set is not formed yet; see constellation roles')
  const { role, words } = result
  return role === null ? none('critical', words) : { role, status: 'passing', output: words }
}

/** The check that shows a verdict. */
export function roleCheck(serviceId: string, { status, output }: RoleVerdict): HealthCheck {
  const id = `_role:${serviceId}`
  return {
    id: id.length <= LIMITS.idChars ? id : `_role#${hash('sha256', serviceId)}`,
    name: 'constellation.role',
    status,
    notes: '',
    output,
    serviceId,
    type: ROLE_CHECK,
    interval: '',
    timeout: '',
  }
}
