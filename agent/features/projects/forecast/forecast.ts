import type { GroupForecast, Outcome } from '../../../../providers/projects/forecast/answers.ts'
import { Forecaster } from '../../../../providers/projects/forecast/forecast.ts'
import { addressOf } from '../../../../providers/projects/groups/records.ts'
import { inTurns } from '../../../../runtime/steps.ts'
import type { Consequence } from '../../../contract/consequence.ts'
import type { Forecast } from '../../../contract/forecast.ts'
import type { Host } from '../../../contract/host.ts'
import type { ProjectsContext } from '../api/context.ts'
import { forecastFactsOf } from './facts.ts'

const OUTCOMES: Readonly<Record<Outcome, Consequence['outcome']>> = {
  down: 'down',
  'already-down': 'already-down',
  takeover: 'moves',
  moves: 'moves',
  'fewer-copies': 'reduced',
  unaffected: 'holds',
  stopped: 'already-down',
}

/** Judges the projects, by running the scheduler on the cluster without the lost hosts. */
export async function projectForecast(
  { views }: Pick<Host, 'views'>,
  context: ProjectsContext,
  signal: AbortSignal,
): Promise<Forecast> {
  const cluster = context.clusterOf()
  const forecaster = new Forecaster(cluster, await forecastFactsOf(context, views, cluster, signal))
  const unreadable = [...context.store.projects.unreadable.keys()].map(
    (name): Consequence => ({
      kind: 'project',
      name,
      outcome: 'unknown',
      text: 'this node cannot read its record',
    }),
  )
  return async (loss) => {
    const groups = (await inTurns(forecaster.of(loss))).flatMap((project) => project.groups)
    const unprotected = new Set(
      cluster.projects.filter(({ standby }) => loss.lost.has(standby?.node ?? '')).map(addressOf),
    )
    const affected = groups.flatMap((group): Consequence | [] => {
      if (group.outcome === 'unaffected' && unprotected.has(group.name))
        return { ...consequenceOf(group), outcome: 'reduced' }
      return isAffected(group) ? consequenceOf(group) : []
    })
    return [...affected, ...unreadable]
  }
}

function isAffected({ outcome, data, doubt }: GroupForecast): boolean {
  return (outcome !== 'unaffected' && outcome !== 'stopped') || data !== null || doubt !== null
}

function consequenceOf({
  name,
  outcome,
  before,
  after,
  text,
  data,
  remedies,
  doubt,
}: GroupForecast): Consequence {
  const to = after.filter((host) => !before.includes(host))
  const notes = [data?.text ?? [], doubt ?? []].flat()
  const steps = remedies.map((each) =>
    each.command === null ? each.text : `${each.text}: \`${each.command}\``,
  )
  return {
    kind: 'project',
    name,
    outcome: OUTCOMES[outcome],
    text,
    ...(notes.length > 0 && { notes }),
    ...(to.length > 0 && { to }),
    ...(typeof data?.seconds === 'number' && { lostSeconds: data.seconds }),
    ...(steps.length > 0 && { remedy: steps.join('\n') }),
  }
}
