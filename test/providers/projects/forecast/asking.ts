import type { GroupForecast } from '../../../../providers/projects/forecast/answers.ts'
import { Forecaster } from '../../../../providers/projects/forecast/forecast.ts'
import type { ForecastFacts } from '../../../../providers/projects/forecast/outage.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { atOnce } from '../../../../runtime/steps.ts'

export const NO_FACTS: ForecastFacts = {
  standbyAgeMs: () => null,
  backupsOf: () => [],
  holdersOfSource: () => null,
}

/** Returns the forecasts of all groups for the loss of some hosts. */
export function forecastsOf(
  cluster: Cluster,
  lost: readonly string[],
  { hasQuorum = true, ...facts }: Partial<ForecastFacts> & { readonly hasQuorum?: boolean } = {},
): readonly GroupForecast[] {
  const forecaster = new Forecaster(cluster, { ...NO_FACTS, ...facts })
  return atOnce(forecaster.of({ lost: new Set(lost), hasQuorum })).flatMap(({ groups }) => groups)
}
