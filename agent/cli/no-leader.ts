import { NO_LEADER_TEXT } from '../../consensus/errors.ts'
import type { ApiResponse } from './api-client.ts'
import type { ClientOptions } from './client-command.ts'
import { CliError } from './errors.ts'
import type { CliIo } from './io.ts'
import { QUORUM_REMEDY } from './remedies.ts'
import { STALE_NOTE } from './table.ts'

/** Whether the agent has refused a request because the cluster has no leader. Several error codes share that text. */
export function saysNoLeader({ body }: Pick<ApiResponse, 'body'>): boolean {
  return body.includes(NO_LEADER_TEXT)
}

/** Creates the error for a change that found no leader. `listCommand` is the subcommand that shows whether the change was applied. */
export function noLeaderForChange(listCommand: string): CliError {
  return new CliError(
    'CLI_FAILED',
    `the cluster has no leader, so it takes no changes. Once it has one, see with "constellation ${listCommand}" whether this change was still made`,
    {
      remedy: `${QUORUM_REMEDY}. If one of only two hosts stays off, run \`sudo constellation projects takeover NAME\` on the other`,
    },
  )
}

/** Prints an answer, after a warning if no leader has confirmed it: its `part` with `--json`, otherwise the lines from `render`. */
export function printPossiblyStale<Answer extends { readonly mayBeStale: boolean }>(
  io: CliIo,
  options: ClientOptions,
  answer: Answer,
  render: (answer: Answer) => readonly string[],
  part: (answer: Answer) => unknown = (whole) => whole,
): void {
  if (answer.mayBeStale) io.note(STALE_NOTE)
  if (options.json === true) io.writeJson(part(answer))
  else io.print(render(answer))
}
