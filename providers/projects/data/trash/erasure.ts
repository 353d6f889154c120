/* Deletes entries of the trash for good. These functions throw ProjectError, PoolError, ResticError or DockerError. */

import { posix } from 'node:path'
import { PoolError } from '../../../pools/errors.ts'
import { refused } from '../../model/errors.ts'
import type { DataHost, PoolHost } from '../host/data-host.ts'
import { overlapsWith, userText } from '../usage/users.ts'
import { aloneWith, readTrash, requireTrash, type TrashEntry } from './entries.ts'

/** Permanently deletes an entry of a project's trash at a user's request. It is no error if the entry has left the trash meanwhile. */
export async function eraseEntry(
  host: PoolHost,
  project: string,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  await aloneWith(host, id, async () => {
    const { entries, remains } = await readTrash(host, project, signal)
    const entry = [...entries, ...remains].find((each) => each.id === id)
    if (entry !== undefined) await erase(host, entry, signal)
  })
}

/** Permanently deletes the expired trash entries with these ids. A failure is logged, and does not stop the deletion of the others. */
export async function eraseExpired(
  host: PoolHost,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { ages } = await requireTrash(host, signal)
  const { entries, remains } = await readTrash(host, null, signal)
  for (const id of ids) {
    const { project } = [...entries, ...remains].find((each) => each.id === id) ?? {}
    if (project === undefined) await ages.remove(id)
    else
      await eraseEntry(host, project, id, signal).catch((err) => {
        signal.throwIfAborted()
        host.log.warn({ err, project, id }, 'an expired entry of the trash cannot be deleted yet')
      })
  }
}

/** Checks that no container or project mounts the files of a trash entry. @throws ProjectError `PRJ_REFUSED` */
export async function requireUnmounted(
  host: DataHost,
  { id, path }: TrashEntry,
  signal: AbortSignal,
): Promise<void> {
  const user = (await overlapsWith(host, [{ path }], signal)).find(({ overlap }) => overlap !== 'above')
  if (user !== undefined) throw refused(`${id} stays in the trash, since ${userText(user)} uses it`)
}

async function erase(host: PoolHost, entry: TrashEntry, signal: AbortSignal): Promise<void> {
  const { id, project, from, path } = entry
  const { helper, ages } = await requireTrash(host, signal)
  await requireUnmounted(host, entry, signal)
  if ('pool' in from && from.snapshot === undefined) await host.pools.eraseTrashed(id, signal)
  else if ('pool' in from)
    await host.pools
      .get(from.pool)
      .deleteSnapshots([posix.basename(path)], signal)
      .catch((error) => {
        if (!(error instanceof PoolError && error.code === 'POOL_MISSING')) throw error
      })
  await helper().run('pool' in from ? 'forgetInTrash' : 'eraseInTrash', [host.dataDir(), entry], signal)
  await ages.remove(id)
  host.log.info({ project, id, place: from }, 'an entry of the trash was deleted for good')
}
