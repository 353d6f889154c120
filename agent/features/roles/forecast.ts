import { type StateView, textToKey } from '../../../consensus/client.ts'
import type { Catalog, CatalogInstance } from '../../../discovery/catalog/types.ts'
import { jointWish } from '../../../providers/roles/replication/survey.ts'
import { listed } from '../../../runtime/words.ts'
import type { Consequence, Judgement } from '../../contract/consequence.ts'
import { type Forecast, type Loss, outlives } from '../../contract/forecast.ts'
import { tagOf } from './report.ts'

/** Judges whether each database with a primary would have one. Elections are the database's own, so this only counts its copies. */
export function primaryForecast(
  catalog: Pick<Catalog, 'services' | 'instances'>,
  view: Pick<StateView, 'kvGet'>,
): Forecast {
  const databases = [...catalog.services().keys()]
    .map((name) => ({ name, copies: catalog.instances(name) }))
    .filter(({ copies }) => copies.some((copy) => isHealthy(copy) && tagOf(copy) === 'primary'))
    // Patroni holds this lock if it uses the cluster for its elections, in its default namespace.
    .map((each) => ({
      ...each,
      isPatroni: Boolean(view.kvGet(textToKey(`service/${each.name}/leader`))?.session),
    }))
  return (loss) =>
    databases.flatMap(({ name, copies, isPatroni }): Consequence[] => {
      const found = judge(copies, isPatroni, loss)
      return found === null ? [] : [{ kind: 'primary', name, ...found }]
    })
}

function judge(copies: readonly CatalogInstance[], isPatroni: boolean, loss: Loss): Judgement | null {
  const left = copies.filter((copy) => isHealthy(copy) && outlives(copy.node, loss))
  // The forecast of its service or project tells what becomes of a database that loses all copies.
  if (left.length === 0) return null
  if (isPatroni && !loss.hasQuorum)
    return {
      outcome: 'down',
      text: 'Patroni has no primary without a quorum, unless its failsafe_mode keeps one',
    }
  const wish = jointWish(copies)
  const isSet = wish !== null && !wish.isDryRun
  const size = Math.max(copies.length, wish?.copies ?? 0)
  const stays = left.some((copy) => tagOf(copy) === 'primary')
  // A primary of MongoDB steps down without a majority, while one of Redis goes on.
  if (isSet && left.length <= size / 2 && (!stays || wish.database === 'mongodb'))
    return {
      outcome: 'down',
      text: `${left.length} of ${size} copies left, which cannot elect a primary`,
      remedy: 'run three healthy copies, each on its own host and in its own zone',
    }
  if (stays) return null
  const replicas = listed([
    ...new Set(left.filter((copy) => tagOf(copy) === 'replica').map(({ node }) => node.record.name)),
  ])
  if (replicas === '')
    return { outcome: 'down', text: 'no healthy replica remains', remedy: 'run a replica on another host' }
  if (isSet || isPatroni)
    return { outcome: 'moves', text: `a replica is elected among ${replicas}; writes that it lacks are lost` }
  return {
    outcome: 'unknown',
    text: `replicas remain on ${replicas}, but the cluster does not know whether anything promotes one`,
    remedy: 'use Patroni, or the label constellation.replicate for Redis and MongoDB',
  }
}

function isHealthy({ status }: CatalogInstance): boolean {
  return status !== 'critical'
}
