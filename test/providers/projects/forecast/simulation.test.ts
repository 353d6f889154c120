// @long: run by `npm run test:long`

import t from 'tap'
import type { GroupForecast } from '../../../../providers/projects/forecast/answers.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import { forecastsOf } from './asking.ts'
import { crowdedCut, groupsCut, type PowerCut, plainCut, standbyCut } from './power-cuts.ts'

interface Family {
  readonly what: string
  readonly seeds: number
  readonly cut: (seed: number) => PowerCut | Promise<PowerCut>
  /** The outcomes and causes that forecasts without a doubt must reach. */
  readonly reaches: readonly string[]
  /** Each hides a fact from the forecast, which the comparison must notice. */
  readonly mistakes: Readonly<Record<string, (cut: PowerCut) => PowerCut>>
}

const seeing =
  (change: (cluster: Cluster) => Partial<Cluster>) =>
  (cut: PowerCut): PowerCut => ({ ...cut, cluster: { ...cut.cluster, ...change(cut.cluster) } })
const withNodes = (fields: object) =>
  seeing(({ nodes }) => ({ nodes: nodes.map((node) => ({ ...node, ...fields })) }))

const FAMILIES: readonly Family[] = [
  {
    what: 'one project',
    seeds: 40,
    cut: plainCut,
    reaches: ['unaffected', 'moves', 'fewer-copies', 'down', 'pinned', 'local-data'],
    mistakes: {
      'local data': seeing(({ projects }) => ({
        projects: projects.map((record) => ({ ...record, homes: [] })),
      })),
    },
  },
  {
    what: 'a standby',
    seeds: 50,
    cut: standbyCut,
    reaches: ['unaffected', 'takeover', 'no-quorum', 'standby-lost'],
    mistakes: {
      'the quorum': (cut) => ({ ...cut, hasQuorum: true }),
      'the age of the copy': (cut) => ({ ...cut, standby: { ...cut.standby, ageMs: 0 } }),
    },
  },
  {
    what: 'a split project',
    seeds: 20,
    cut: groupsCut,
    reaches: ['unaffected', 'moves', 'takeover', 'dependency'],
    mistakes: {
      'the standby': seeing(({ projects }) => ({
        projects: projects.map(({ standby: _, ...record }) => record),
      })),
    },
  },
  {
    what: 'competing projects',
    seeds: 20,
    cut: crowdedCut,
    reaches: ['unaffected', 'moves', 'no-host'],
    mistakes: { priorities: withNodes({ priority: 100 }), zones: withNodes({ meta: { zone: 'a' } }) },
  },
]

function forecastsFor({ cluster, lost, hasQuorum, standby }: PowerCut): readonly GroupForecast[] {
  return forecastsOf(cluster, lost, { hasQuorum, standbyAgeMs: () => standby?.ageMs ?? null })
}

/** A forecast with a doubt may name other hosts, but in these models it must still tell whether the group runs. */
function isRight(
  { name, outcome, cause, after, data, doubt }: GroupForecast,
  { running, standby }: PowerCut,
): boolean {
  const hosts = running.get(name)
  // A group of jobs has no container to look for.
  if (hosts === undefined) return true
  // A group that is down now may start on another host, which the forecast then names.
  const recovers = outcome === 'already-down' && after.length > 0
  const runs = cause === 'dependency' || recovers || !['down', 'already-down', 'stopped'].includes(outcome)
  if (runs !== hosts.length > 0) return false
  if (doubt !== null) return true
  if (outcome === 'takeover' && standby && !(Math.abs(data.seconds * 1000 - standby.lostMs) <= 1000))
    return false
  return after.join() === hosts.join()
}

function mistakesIn(cut: PowerCut, seed: number): readonly string[] {
  return forecastsFor(cut)
    .filter((forecast) => !isRight(forecast, cut))
    .map(
      (forecast) =>
        `seed ${seed} without ${cut.lost}: it runs on [${cut.running.get(forecast.name)}], against ${JSON.stringify(forecast)}`,
    )
}

t.setTimeout(600_000)

for (const { what, seeds, cut, reaches, mistakes } of FAMILIES)
  t.test(`the forecast for ${what} comes true after random power cuts`, { timeout: 600_000 }, async (t) => {
    const cuts: PowerCut[] = []
    for (let seed = 0; seed < Number(process.env.CONSTELLATION_TEST_SEEDS ?? seeds); seed++)
      cuts.push(await cut(seed))
    t.same(cuts.flatMap(mistakesIn), [])
    const all = cuts.flatMap(forecastsFor)
    const certain = all.filter(({ doubt }) => doubt === null)
    t.ok(certain.length > all.length / 2, `${certain.length} of ${all.length} forecasts have no doubt`)
    t.same(
      reaches.filter((each) => !certain.some(({ outcome, cause }) => each === outcome || each === cause)),
      [],
      'the seeds reach each outcome',
    )
    for (const [fact, hide] of Object.entries(mistakes))
      t.ok(
        cuts.some((each, seed) => mistakesIn(hide(each), seed).length > 0),
        `a forecast that overlooks ${fact} is caught`,
      )
  })
