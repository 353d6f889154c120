import type { Config } from '../config/types.ts'
import { Findings } from '../findings/findings.ts'
import { memberFindings } from '../findings/rules/members.ts'
import { standingFindings } from '../findings/rules/standing.ts'
import type { AgentReadiness } from '../readiness.ts'
import type { Decisions } from './decisions.ts'
import type { Facts } from './facts.ts'

/** Builds the findings, with a source for each part. */
export function composeFindings(
  config: Config,
  { membership }: Facts,
  { consensus }: Decisions,
  { readiness }: { readonly readiness: AgentReadiness },
): Findings {
  const node = config.node.name
  const findings = new Findings({ node })
  findings.add({
    find: () => standingFindings(node, readiness.standing()),
    summaries: () => [{ check: 'ready', status: 'ok', message: `${node} is ready` }],
  })
  findings.add({
    isShared: true,
    find: () => memberFindings(membership.members(), consensus.client.status().peers.length),
  })
  return findings
}
