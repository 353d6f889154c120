import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { Semaphore } from '../../../runtime/semaphore.ts'
import { isSameOrigin, OriginWatcher, type WatcherCollaborators } from './watcher.ts'

const FETCHES_MAX = 4

/** Keeps a watcher for each source that has an origin, with a folder below `cache`, until `signal` aborts. */
export async function watchOrigins(
  cache: string,
  collaborators: Omit<WatcherCollaborators, 'turns'>,
  signal: AbortSignal,
): Promise<void> {
  const { records, log } = collaborators
  const turns = new Semaphore(FETCHES_MAX)
  const watchers = new Map<string, OriginWatcher>()
  const stopping = new Set<Promise<unknown>>()
  const end = (name: string, watcher: OriginWatcher): void => {
    watchers.delete(name)
    const stopped = watcher
      .stop()
      .catch((err: unknown) => log.warn({ err, source: name }, 'the cache of a source cannot be removed'))
      .finally(() => stopping.delete(stopped))
    stopping.add(stopped)
  }
  const follow = (): void => {
    const sources = records.sources.values
    for (const [name, watcher] of watchers)
      if (!isSameOrigin(sources.get(name)?.origin ?? null, watcher.origin)) end(name, watcher)
    for (const [name, { origin }] of sources) {
      if (origin === null || watchers.has(name)) continue
      const folder = join(cache, randomUUID())
      const watcher = new OriginWatcher({ name, origin, folder }, { ...collaborators, turns })
      watchers.set(name, watcher)
      watcher.start()
    }
  }
  const unwatch = records.onChange(follow)
  follow()
  if (!signal.aborted) await once(signal, 'abort')
  unwatch()
  for (const [name, watcher] of watchers) end(name, watcher)
  await Promise.all(stopping)
}
