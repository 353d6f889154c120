import type { Setup } from '../../cluster/joining/host/setup.ts'
import type { FeatureSetup, SetupChoices } from '../../contract/setup.ts'

/** The flags that make another host like this one. None without the unit, because the steps need it. */
export async function presentChoices(
  { installation, unit }: Setup,
  features: readonly FeatureSetup[],
): Promise<SetupChoices> {
  if (unit === null) return {}
  const all = features.map(async (feature) => (await feature.load()).present?.(installation.config))
  return Object.assign({}, ...(await Promise.all(all)))
}
