import { SourceError } from '../../errors.ts'
import type { GitOrigin } from '../../source.ts'
import type { FetchResult, FetchTask } from '../fetcher.ts'
import { checkGitOrigin, topOf } from './address.ts'
import { GitCache } from './cache.ts'
import { blamesServer, complaintOf, reasonOf } from './complaints.ts'
import { readContents } from './contents.ts'
import { listFiles } from './listing.ts'
import { withLogin } from './login.ts'
import { Git, GitFailure } from './program.ts'
import { download, type ResolvedRef, resolveRef } from './remote.ts'

/** How long a fetch may make no progress, and how long it may take in all. */
const PATIENCE = { stallMs: 60_000, totalMs: 2 * 3_600_000 }

/**
 * The `Fetcher` for git. Its stamp is the commit.
 * @throws SourceError; the reason of `task.signal`
 */
export async function fetchGit(task: FetchTask<GitOrigin>, patience = PATIENCE): Promise<FetchResult | null> {
  const address = checkGitOrigin(task.origin)
  const late = new AbortController()
  const tooSlow = new SourceError('SRC_FAILED', `the fetch has not ended within ${patience.totalMs / 1000} s`)
  const timer = setTimeout(() => late.abort(tooSlow), patience.totalMs)
  try {
    return await withLogin(task, address, async (login) => {
      const git = new Git(login, patience.stallMs, AbortSignal.any([task.signal, late.signal]))
      const wanted = await resolveRef(git, task.origin)
      if (wanted.commit === task.stamp) return null
      const commit = await fetchCommit(git, task, wanted)
      return { stamp: commit, commit }
    })
  } catch (error) {
    if (error instanceof GitFailure) throw complaintOf(error.message, address, task.origin)
    const { syscall, message } = error as NodeJS.ErrnoException
    throw syscall === undefined ? error : new SourceError('SRC_FAILED', `git lacks its files: ${message}`)
  } finally {
    clearTimeout(timer)
  }
}

async function fetchCommit(git: Git, task: FetchTask<GitOrigin>, wanted: ResolvedRef): Promise<string> {
  const cache = await GitCache.open(task.folder)
  const { repository } = cache
  const list = async () => {
    const commit = await cache.bounded(task.bytesMax, (signal) =>
      download(git, task.origin.url, wanted, { repository, signal }),
    )
    return { commit, listed: await listFiles(git, repository, commit, topOf(task.origin)) }
  }
  const listAnew = () => cache.create(git, wanted.commit).then(list)
  try {
    const { commit, listed } = await (cache.isThere
      ? list().catch((error) => (maySuspectCache(error) ? listAnew() : Promise.reject(error)))
      : listAnew())
    await readContents(git, repository, listed, task.tree).catch(async (error) => {
      if (!(error instanceof GitFailure)) throw error
      // The tree has taken some files already, so this fetch cannot begin again.
      await cache.discard()
      const why = `git cannot read what it has downloaded (${reasonOf(error.message)}); the next fetch begins anew`
      throw new SourceError('SRC_FAILED', why)
    })
    return commit
  } finally {
    await cache.close()
  }
}

function maySuspectCache(error: unknown): boolean {
  return error instanceof GitFailure && !blamesServer(error.message)
}
