import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import { Notifier } from '../../../providers/notify/notifier.ts'
import { systemClock } from '../../../runtime/clock.ts'
import type { NodeSettings } from '../../cluster/settings/node-settings.ts'
import type { Findings } from '../../findings/findings.ts'
import type { AgentReadiness } from '../../findings/readiness.ts'
import type { ClusterEvent, ClusterEventLog } from '../../telemetry/cluster-events/event-log.ts'
import type { Decisions } from '../../wiring/decisions.ts'
import type { Facts } from '../../wiring/facts.ts'
import { lookout } from './alert-source.ts'
import { messageSources } from './findings.ts'

interface WatchedParts {
  readonly findings: Findings
  readonly clusterEvents: ClusterEventLog
  readonly readiness: AgentReadiness
}

/** Builds what sends messages, and adds its findings. It is not started. */
export function composeNotifier(
  { membership, reports, catalog }: Facts,
  { consensus: { client }, leases }: Decisions,
  { findings, clusterEvents, readiness }: WatchedParts,
  {
    settings,
    logger,
    metrics,
  }: {
    readonly settings: NodeSettings
    readonly logger: (part: string) => Logger
    readonly metrics: Registry
  },
): Notifier {
  const { node, cluster } = settings.running
  // A starting node finds members that joined or failed long ago.
  const isNews = ({ type }: ClusterEvent): boolean =>
    !type.startsWith('node-') || (readiness.caughtUpIndex !== null && catalog.store.synced)
  const notifier = new Notifier(
    { node: node.name, cluster: cluster.name },
    {
      options: () => settings.running.notify,
      client,
      leases,
      membership,
      reports,
      metrics,
      clock: systemClock,
      log: logger('notify'),
      lookout: (toldBefore) => lookout({ findings, catalog: catalog.store, membership }, toldBefore),
      onEvent: (listener) =>
        clusterEvents.onEvent(() => clusterEvents.latest(1).filter(isNews).forEach(listener)),
    },
  )
  settings.onChange(() => notifier.reconsider())
  for (const source of messageSources(settings.running, notifier, client)) findings.add(source)
  return notifier
}
