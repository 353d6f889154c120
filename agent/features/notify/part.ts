import { Notifier } from '../../../providers/notify/notifier.ts'
import type { NotifyOptions } from '../../../providers/notify/options.ts'
import { NOTIFIER_LEASE } from '../../../providers/notify/outbox/store.ts'
import { receiversMeta, senders } from '../../../providers/notify/peers.ts'
import type { Host } from '../../contract/host.ts'
import type { ClusterEvent } from '../../telemetry/cluster-events/event-log.ts'
import { alertSource } from './alert-source.ts'
import { receiverSources } from './findings.ts'
import { addNotifyRoutes } from './routes.ts'

/** Sends notifications while this node holds their lease. A node without receivers only shows the outbox. */
export function setUp(host: Host<NotifyOptions>): void {
  const { membership, findings, events, readiness } = host
  const catalog = host.catalog.store
  // A starting node finds members that joined or failed long ago.
  const isNews = ({ type }: ClusterEvent): boolean =>
    !type.startsWith('node-') || (readiness.caughtUpIndex !== null && catalog.synced)
  const notifier = new Notifier(
    { node: host.node, cluster: host.config().cluster.name },
    {
      ...host,
      news: () => host.views.news,
      states: async () => ({
        hosts: membership.members().map(({ name, status }) => ({ name, state: status })),
        projects: (await host.views.projectStates?.()) ?? [],
      }),
      alertSource: (toldBefore) => alertSource({ findings, catalog, membership }, toldBefore),
      onEvent: (listener) => events.onEvent(() => events.latest(1).filter(isNews).forEach(listener)),
    },
  )
  const { receivers } = host.options()
  if (receivers.length > 0) {
    const ids = (): ReadonlySet<string> => new Set(senders(membership).map(({ id }) => id))
    host.leases.define(NOTIFIER_LEASE, { among: { ids, otherwise: 'has no receivers' } })
  }
  host.meta.set(receiversMeta(receivers))
  host.onConfig(() => notifier.reconsider())
  addNotifyRoutes(host.routes, notifier)
  for (const source of receiverSources(host, notifier)) findings.add(source)
  host.run('notifications', notifier)
}
