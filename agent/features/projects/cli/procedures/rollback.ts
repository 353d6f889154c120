import { adviceOf } from '../../../../../runtime/errors.ts'
import { given } from '../../../../../runtime/json.ts'
import type { AgentApi, User } from '../../../../cli/procedures/parties.ts'
import { isRefusedAs } from '../calls.ts'
import type { BegunChange } from '../watching/follow.ts'
import { beginChange } from './change.ts'

/**
 * Rolls a project back without its data. It asks first if a service would no longer see some of its data, or writes would no longer be confirmed.
 * @param to by default it ends the rollout that is under way, or else goes back to the version before
 * @throws CliError
 */
export async function rollBack(api: AgentApi, user: User, name: string, to?: number): Promise<BegunChange> {
  try {
    return await beginChange(api, user, name, 'rollback', given({ to }))
  } catch (error) {
    if (!isRefusedAs(error, 'PRJ_LOSSES')) throw error
    await user.confirm(name, [`warning: ${adviceOf(error).problem}.`])
    return await beginChange(api, user, name, 'rollback', { ...given({ to }), acceptLosses: true })
  }
}
