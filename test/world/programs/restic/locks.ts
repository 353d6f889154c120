import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Repository } from './repository.ts'
import { complaintOf, Failure, type Run } from './run.ts'

/** restic looks for other locks once more, this long after it has written its own. */
const SECOND_LOOK_MS = 200
const STALE_MS = 30 * 60_000

interface Lock {
  readonly atMs: number
  readonly isExclusive: boolean
  readonly hostname: string
  readonly pid: number
}

/** Locks the repository, and adds the name of the lock's file to `held`. @throws Failure if another lock is in the way */
export async function lock(
  { process, repository }: Run,
  isExclusive: boolean,
  held: string[],
): Promise<void> {
  const look = async (): Promise<void> => {
    for (const [name, other] of await locksIn(repository, held))
      if (isExclusive || other.isExclusive) throw new Failure(complaintAbout(name, other))
  }
  await look()
  const own: Lock = { atMs: Date.now(), isExclusive, hostname: hostname(), pid: process.pid }
  held.push(await repository.saveJson('locks', own))
  await sleep(SECOND_LOOK_MS)
  await look()
}

/** `unlock` removes the locks that are old, and those of a process of this machine that has ended. */
export async function unlock({ process, repository, flags }: Run): Promise<void> {
  for (const [name, other] of await locksIn(repository, [])) {
    const isDead = other.hostname === hostname() && !process.host.processes.has(other.pid)
    if (flags['remove-all'] || isDead || Date.now() - other.atMs > STALE_MS)
      await repository.remove('locks', name)
  }
}

/** A lock that cannot be read does not count. */
async function locksIn(repository: Repository, own: readonly string[]): Promise<Map<string, Lock>> {
  const locks = new Map<string, Lock>()
  for (const { name } of await repository.list('locks'))
    if (!own.includes(name))
      await repository.loadJson<Lock>('locks', name).then((each) => locks.set(name, each), complaintOf)
  return locks
}

function complaintAbout(name: string, { atMs, isExclusive, hostname, pid }: Lock): string {
  const time = new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')
  return `unable to create lock in backend: repository is already locked ${isExclusive ? 'exclusively ' : ''}by PID ${pid} on ${hostname} by root (UID 0, GID 0)
lock was created at ${time} (${(Date.now() - atMs) / 1000}s ago)
storage ID ${name.slice(0, 8)}
the \`unlock\` command can be used to remove stale locks`
}
