import { isInFuture } from '../../backups/dates.ts'
import type { DataPlace } from '../../project.ts'
import { holds } from '../places.ts'
import type { FoundPool, HostSurvey } from '../survey.ts'
import { placesIn, readIndex } from './layout.ts'
import { type PoolHost, ProjectPool } from './project-pool.ts'

/** Returns the pools of a project on this host, whether or not a record names them. @throws PoolError, DockerError */
export async function poolsOf(
  host: PoolHost,
  project: string,
  signal: AbortSignal,
): Promise<readonly ProjectPool[]> {
  const names = await host.pools.list(signal)
  return names.filter((name) => name.startsWith(`${project}.`)).map((name) => new ProjectPool(name, host))
}

/** Adds the pools of a project to a survey, and takes their volumes and folders out of its other findings. @throws PoolError, DockerError */
export async function withPools(
  survey: HostSurvey,
  host: PoolHost,
  project: string,
  signal: AbortSignal,
): Promise<HostSurvey> {
  const pools: FoundPool[] = []
  for (const pool of await poolsOf(host, project, signal)) {
    const epoch = await pool.alone(signal, () => pool.newestEpoch)
    const base = pool.live.includes(epoch) ? null : pool.bestCopy({})?.name
    if (epoch === 0 || base === undefined) continue
    const index = await readIndex(pool, base === null ? `live-${epoch}` : `snapshots/${base}`, signal)
    const newestAtMs = Math.max(0, ...pool.snapshots.map(({ atMs }) => atMs))
    const past = pool.snapshots.flatMap(({ atMs }) => (isInFuture(atMs, host.now().wallMs) ? [] : atMs))
    pools.push({
      pool: pool.name,
      node: host.node,
      epoch,
      base,
      newestAtMs,
      ...(past.length > 0 && !past.includes(newestAtMs) && { credibleAtMs: Math.max(...past) }),
      places: placesIn(pool, project, index),
    })
  }
  if (pools.length === 0) return survey
  const isOutside = (place: DataPlace): boolean =>
    !pools.flatMap(({ places }) => Object.values(places)).some((each) => holds(each, place))
  const places = Object.fromEntries(Object.entries(survey.places).filter(([, place]) => isOutside(place)))
  return { ...survey, pools, places, unused: survey.unused.filter(isOutside) }
}
