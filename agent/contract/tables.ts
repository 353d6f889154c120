import type { FeatureSettings } from '../config/feature-settings.ts'
import type { Config } from '../config/types.ts'
import { type Codes, codesOf, type FindingKind } from '../findings/catalog.ts'
import type { Finding, Summary } from '../findings/finding.ts'
import type { FeatureSetup } from './setup.ts'

/** The host on which `status` or `doctor` runs, and whose agent has answered. */
export interface CallerHost {
  readonly node: string
  /** What the agent has said about the checks without findings. */
  readonly checks: readonly Summary[]
  readonly env: Readonly<Record<string, string | undefined>>
}

/** What a feature declares. Commands need it too, so it must load nothing of the running agent. */
export interface FeatureTables<Options = unknown> {
  readonly settings?: FeatureSettings<Options>
  /** What can be wrong with it, by code. */
  readonly codes?: Readonly<Record<string, FindingKind>>
  /** What `doctor` can tell from the configuration and the host, while no agent answers. */
  examine?(config: Config): readonly Finding[]
  /** What `status` and `doctor` can see with the rights of their user, and the agent cannot. Never rejects. */
  examineAsCaller?(host: CallerHost): Promise<readonly Finding[]>
  /** Its flags and steps in `init`, `join` and `setup`. */
  readonly setup?: FeatureSetup
}

/** What all features declare. The core is handed this, and imports no feature. */
export interface Tables {
  readonly settings: readonly FeatureSettings[]
  /** Those of the core too. */
  readonly codes: Codes
  /** In the order of their steps. */
  readonly setups: readonly FeatureSetup[]
  examine(config: Config): readonly Finding[]
  examineAsCaller(host: CallerHost): Promise<readonly Finding[]>
}

/** Joins what these features declare. @throws Error if two have the same code */
export function tablesOf(features: readonly FeatureTables[]): Tables {
  return {
    settings: features.flatMap(({ settings }) => settings ?? []),
    codes: codesOf(features.map(({ codes = {} }) => codes)),
    setups: features.flatMap(({ setup }) => setup ?? []),
    examine: (config) => features.flatMap((feature) => feature.examine?.(config) ?? []),
    examineAsCaller: async (host) =>
      (await Promise.all(features.map((feature) => feature.examineAsCaller?.(host) ?? []))).flat(),
  }
}
