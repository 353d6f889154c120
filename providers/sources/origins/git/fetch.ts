import { SourceError } from '../../errors.ts'
import type { GitOrigin } from '../../source.ts'
import type { FetchJob, FetchResult } from '../fetcher.ts'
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
 * @throws SourceError; the reason of `job.signal`
 */
export async function fetchGit(job: FetchJob<GitOrigin>, patience = PATIENCE): Promise<FetchResult | null> {
  const address = checkGitOrigin(job.origin)
  const late = new AbortController()
  const tooSlow = new SourceError('SRC_FAILED', `the fetch has not ended within ${patience.totalMs / 1000} s`)
  const timer = setTimeout(() => late.abort(tooSlow), patience.totalMs)
  try {
    return await withLogin(job, address, async (login) => {
      const git = new Git(login, patience.stallMs, AbortSignal.any([job.signal, late.signal]))
      const wanted = await resolveRef(git, job.origin)
      if (wanted.commit === job.stamp) return null
      const commit = await fetchCommit(git, job, wanted)
      return { stamp: commit, commit }
    })
  } catch (error) {
    if (error instanceof GitFailure) throw complaintOf(error.message, address, job.origin)
    const { syscall, message } = error as NodeJS.ErrnoException
    throw syscall === undefined ? error : new SourceError('SRC_FAILED', `git lacks its files: ${message}`)
  } finally {
    clearTimeout(timer)
  }
}

async function fetchCommit(git: Git, job: FetchJob<GitOrigin>, wanted: ResolvedRef): Promise<string> {
  const cache = await GitCache.open(job.folder)
  const { repository } = cache
  const list = async () => {
    const commit = await cache.bounded(job.bytesMax, (signal) =>
      download(git, job.origin.url, wanted, { repository, signal }),
    )
    return { commit, listed: await listFiles(git, repository, commit, topOf(job.origin)) }
  }
  const listAnew = () => cache.create(git, wanted.commit).then(list)
  try {
    const { commit, listed } = await (cache.isThere
      ? list().catch((error) => (maySuspectCache(error) ? listAnew() : Promise.reject(error)))
      : listAnew())
    await readContents(git, repository, listed, job.tree).catch(async (error) => {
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
