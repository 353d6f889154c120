import type { Logger } from 'pino'
import { systemClock } from '../../runtime/clock.ts'
import type { Config } from '../config/types.ts'
import type { AgentReadiness } from '../findings/readiness.ts'
import type { ClusterEventLog } from '../telemetry/cluster-events/event-log.ts'
import { Journal } from '../telemetry/timeline/journal.ts'
import { Timeline } from '../telemetry/timeline/timeline.ts'
import type { Facts } from './facts.ts'

/** Builds the journal of this node and the timeline over all nodes. */
export function composeTimeline(
  { node, dataDir }: Config,
  { reports, membership }: Facts,
  { events, readiness, log }: { events: ClusterEventLog; readiness: AgentReadiness; log: Logger },
): { journal: Journal; timeline: Timeline } {
  const hasCaughtUp = (): boolean => readiness.caughtUpIndex !== null
  const journal = new Journal({ node: node.name, dataDir }, { events, hasCaughtUp, clock: systemClock, log })
  return { journal, timeline: new Timeline({ journal, reports, membership, wall: systemClock.wall }) }
}
