import { NO_LEADER_TEXT } from '../../consensus/errors.ts'
import { CliError } from './errors.ts'
import type { AgentAnswer } from './procedures/parties.ts'

export const QUORUM_REMEDY = 'start the hosts that `constellation status` shows as missing'

/** Whether the agent has refused a request because the cluster has no leader. Several error codes share that text. */
export function saysNoLeader({ body }: Pick<AgentAnswer, 'body'>): boolean {
  return body.includes(NO_LEADER_TEXT)
}

/** The code in the cause of the errors below. */
export const NO_LEADER = 'NO_LEADER'

/** Creates the error for a change that found no leader. `listCommand` is the subcommand that shows whether the change was applied. */
export function noLeaderForChange(listCommand: string): CliError {
  return noLeader(
    `Once it has one, see with "constellation ${listCommand}" whether this change was still made`,
  )
}

/** Creates the error for a plan that found no leader. */
export function noLeaderForPlan(): CliError {
  return noLeader('Nothing was planned or changed')
}

function noLeader(outcome: string): CliError {
  return new CliError('CLI_FAILED', `the cluster has no leader, so it takes no changes. ${outcome}`, {
    cause: { code: NO_LEADER },
    remedy: `${QUORUM_REMEDY}. If one of only two hosts stays off, run \`sudo constellation projects takeover NAME\` on the other. If most hosts of a larger cluster are lost for good, see \`constellation raft recover --help\``,
  })
}
