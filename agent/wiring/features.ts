import { FEATURE_CLAIM_PREFIX, FEATURE_PREFIX } from '../../consensus/client.ts'
import { systemClock } from '../../runtime/clock.ts'
import { formerClusterCalls } from '../cluster/joining/former-cluster.ts'
import { followListeners } from '../cluster/listeners.ts'
import { optionsOf } from '../config/feature-settings.ts'
import type { Feature } from '../contract/feature.ts'
import type { Host, Schedule } from '../contract/host.ts'
import type { FeatureInterfaces, StatusField } from '../http/collaborators.ts'
import type { RouteSpec } from '../http/route-table.ts'
import type { Part } from '../process/parts.ts'
import type { Core } from './core.ts'

/** What the features have added to the agent. No part is started. */
export interface Features extends FeatureInterfaces {
  readonly parts: readonly (Schedule & { readonly name: string; readonly part: Part })[]
}

/** Loads each feature and lets it set itself up. */
export async function setUpFeatures(features: readonly Feature[], core: Core): Promise<Features> {
  const { mesh, membership, reports, catalog, health, client, leases, levels, self } = core
  const { peerNames, readiness, findings, clusterEvents: events, settings, logger, metrics, views } = core
  const routes: RouteSpec[] = []
  const status: StatusField[] = []
  const parts: Features['parts'][number][] = []
  const shared: Omit<Host, 'options' | 'log' | 'keys'> = {
    ...{ mesh, membership, reports, catalog, health, client, leases, levels },
    ...{ peerNames, readiness, findings, events, metrics, views },
    node: settings.running.node.name,
    config: () => settings.running,
    onConfig: (listener) => settings.onChange(listener),
    agentListeners: followListeners(settings.running, membership),
    formerClusterCalls: () => formerClusterCalls(core),
    objectToSettings: (check) => settings.addCheck(check),
    access: core.access,
    isAccessOff: () => core.access.status === 'off',
    declareProjectHost: () => {
      core.access.runsProjects = true
    },
    projectHosts: () => core.access.projectHosts,
    waitForOtherHost: (waitMs) => core.otherHostWaits.push(waitMs),
    stopWaitingForOtherHost: () => core.consensus.pair.stopWaiting(),
    forecasts: new Map(),
    belongings: [],
    clock: systemClock,
    descriptors: core.descriptors,
    secrets: core.secrets,
    snapshots: core.backups,
    run: (name, part, schedule) => parts.push({ name, part, ...schedule }),
    routes: { add: (route) => routes.push(route) },
    status: { add: (field) => status.push(field) },
    meta: { set: (...given) => self.set(membership, ...given) },
  }
  for (const feature of features) {
    const loaded = await feature.load?.()
    loaded?.setUp({
      ...shared,
      options: () => feature.settings && optionsOf(settings.running, feature.settings),
      log: logger(feature.name),
      keys: {
        backedUp: `${FEATURE_PREFIX}${feature.name}/`,
        transient: `${FEATURE_CLAIM_PREFIX}${feature.name}/`,
      },
    })
  }
  return { routes, status, views, parts }
}
