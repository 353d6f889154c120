import { argument, lasting } from '../../../runtime/words.ts'
import { type Finding, finding } from '../finding.ts'

/** Longer than a host takes to reboot. */
const AWAY_MS_MAX = 600_000

/** Voters that stay away. One that has stopped in order never counts as failed, although the cluster misses it as much. */
export function absentVoterFindings(
  voters: readonly { readonly name: string; readonly awayMs: number }[],
): readonly Finding[] {
  return voters
    .filter(({ awayMs }) => awayMs >= AWAY_MS_MAX)
    .map(({ name: node }) =>
      finding('voter-away', {
        node,
        seen: `the voter ${node} has been away for more than ${lasting(AWAY_MS_MAX)}`,
        remedy: `Start that host, or run \`sudo constellation doctor\` on it. If it is gone for good: \`sudo constellation forget ${argument(node, 'NAME')}\`.`,
      }),
    )
}
