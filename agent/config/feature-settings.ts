import type { Given } from './given.ts'
import type { Section } from './setting.ts'
import type { Config, FeatureAddresses, SettingGroup } from './types.ts'

/** The settings of a feature, and how they become its options. */
export interface FeatureSettings<Options = unknown> {
  /** A function is given the codes of all findings. */
  readonly table: Section<Options> | ((codes: readonly string[]) => Section<Options>)
  /** Puts the given values and the defaults together, and notes in `given` what is wrong with them. */
  read(given: Given): Options
  /** Without one, its settings of the cluster count among "limits and times". */
  readonly group?: SettingGroup
  addresses?(options: Options): Partial<FeatureAddresses>
}

/** The options of a feature. @throws Error if the configuration was loaded without that feature */
export function optionsOf<Options>({ features }: Config, settings: FeatureSettings<Options>): Options {
  if (!features.has(settings)) throw new Error('the configuration was loaded without this feature')
  return features.get(settings) as Options
}
