import type { Setup } from '../../cluster/joining/host/setup.ts'
import { effectiveConfig } from '../../cluster/settings/effective.ts'
import type { FeatureSetup, SetupChoices } from '../../contract/setup.ts'
import { seenBy } from './cluster-values.ts'

/** The flags that make another host like this one. None without the unit, because the steps need it. */
export async function presentChoices(
  { installation, unit }: Setup,
  features: readonly FeatureSetup[],
): Promise<SetupChoices> {
  if (unit === null) return {}
  const { config } = effectiveConfig(installation.config, seenBy(installation.config).settings)
  const all = features.map(async (feature) => (await feature.load()).present?.(config))
  return Object.assign({}, ...(await Promise.all(all)))
}
