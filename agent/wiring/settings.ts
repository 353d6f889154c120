import type { ConsensusClient } from '../../consensus/client.ts'
import { systemClock } from '../../runtime/clock.ts'
import { ClusterSettings } from '../cluster/settings/cluster-settings.ts'
import type { NodeSettings } from '../cluster/settings/node-settings.ts'
import type { Findings } from '../findings/findings.ts'
import { deviationFindings, ownSettingFindings } from '../findings/rules/settings.ts'
import type { Facts } from './facts.ts'

/** Builds what operators use to list and change the settings of the cluster. */
export function composeSettings(
  settings: NodeSettings,
  { reports, membership }: Facts,
  client: ConsensusClient,
): ClusterSettings {
  return new ClusterSettings({ settings, reports, membership, client, wall: systemClock.wall })
}

/** Adds what can be wrong with the settings. */
export function addSettingFindings(findings: Findings, settings: NodeSettings, { membership }: Facts): void {
  const count = (): number => Object.keys(settings.record).length
  findings.add({
    find: () => ownSettingFindings(settings.effective, settings.pending),
    summaries: () => [{ check: 'settings', status: 'ok', message: `${count()} set for the cluster` }],
  })
  // The settings of this cluster do not reach a node of another.
  const ours = () =>
    membership
      .members()
      .filter(({ meta }) => !meta.cluster || meta.cluster === membership.local().meta.cluster)
  findings.add({
    isShared: true,
    find: () => deviationFindings(settings.own.origin.schema, ours(), count() > 0),
  })
}
