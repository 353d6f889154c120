import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type HeldLease, whileHeld } from '../../../consensus/client.ts'
import type { Copies } from '../../../providers/sources/copies.ts'
import { withinRoom } from '../../../providers/sources/origins/within-room.ts'
import type { SourceRecords } from '../../../providers/sources/records.ts'
import { StoreDisk } from '../../../providers/sources/store/disk.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { onPath } from '../../../runtime/program.ts'
import type { Host } from '../../contract/host.ts'
import type { FilesOptions } from './settings.ts'

const watchersModule = onFirstUse<typeof import('../../../providers/sources/origins/watchers.ts')>(
  import.meta,
  '../../../providers/sources/origins/watchers.ts',
)
const fetchOriginModule = onFirstUse<typeof import('../../../providers/sources/origins/fetch-origin.ts')>(
  import.meta,
  '../../../providers/sources/origins/fetch-origin.ts',
)

/** Its holder fetches the sources. */
const FILES_LEASE = 'files'
/** In the meta of a node that can fetch: `git` if it has that program, else `web`. */
const FETCHES = 'files'

/** Fetches the origins of all sources, on the node that holds the lease `files`. */
export function setUpFetching(host: Host<FilesOptions>, records: SourceRecords, copies: Copies): void {
  const { node, clock, log, leases } = host
  host.views.sourcesUsing = (secret) =>
    [...records.sources.values].filter(([, { origin }]) => origin?.secret === secret).map(([name]) => name)
  if (!host.options().keepsCopies) return

  let isCandidate = false
  const announce = async (): Promise<void> =>
    host.meta.set({ [FETCHES]: (await onPath('git')) === null ? 'web' : 'git' })
  records.onChange(() => {
    // A cluster that has never had an origin gets no lease for them.
    if (!records.sources.values.values().some(({ origin }) => origin !== null)) return
    // Somebody may have installed git and then asked for a fetch.
    void announce()
    if (!isCandidate)
      leases.define(FILES_LEASE, {
        among: { ids: () => fetchers(host, records), otherwise: 'keeps no copies of sources, or has no git' },
      })
    isCandidate = true
  })

  const cache = join(host.config().dataDir, 'origins')
  // A holder that was killed has left its cache.
  const start = (): Promise<void> =>
    rm(cache, { recursive: true, force: true }).catch((err: unknown) =>
      log.warn({ err }, 'the cache of a source cannot be removed'),
    )
  host.run('the cache of origins', { start, stop: async () => {} })
  const secret = (name: string): Buffer | null => host.views.clusterSecret?.(name) ?? null
  const bytesMax = (): number => host.options().mebibytesMax * 2 ** 20
  const disk = new StoreDisk(host.config().dataDir, node)
  const task = (lease: HeldLease, signal: AbortSignal): Promise<void> => {
    const fetcher = withinRoom(fetchOriginModule().fetchAny, disk)
    return watchersModule().watchOrigins(
      cache,
      { node, lease, records, copies, fetcher, secret, bytesMax, clock, log },
      signal,
    )
  }
  host.run('the fetching of sources', whileHeld(leases, FILES_LEASE, task, { log, survivesLapse: true }))
}

/** If no node has git, any fetches the other sources, and says what is missing. */
function fetchers({ membership }: Host, records: SourceRecords): ReadonlySet<string> {
  const able = membership.members().filter(({ meta }) => meta[FETCHES] !== undefined)
  const withGit = able.filter(({ meta, status }) => meta[FETCHES] === 'git' && status === 'alive')
  const needsGit = records.sources.values.values().some(({ origin }) => origin?.kind === 'git')
  return new Set((needsGit && withGit.length > 0 ? withGit : able).map(({ id }) => id))
}
