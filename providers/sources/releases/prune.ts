import { randomUUID } from 'node:crypto'
import { lstat, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { syncPath } from '../../../runtime/atomic-file.ts'
import type { TargetLayout } from './claim.ts'
import { ABSENT, unless } from './disk.ts'
import { RELEASE_NAME } from './release.ts'

/** So many releases stay by default, the current one among them. */
export const KEEP_DEFAULT = 3
/** A release stays for so long after it was current, for those who still read it. */
export const GRACE_MS = 60_000
/** The grace keeps at most so many releases more than `keep`. */
export const GRACED_MAX = 20

/**
 * Moves the releases that are no longer needed into the work folder, so that each is whole or gone. It leaves alone what has not the
 * name of a release. Answers in how many milliseconds the next one is due, or `Infinity`.
 * @param needed those that stay in any case
 */
export async function retire(
  layout: TargetLayout,
  needed: readonly (string | null)[],
  keep: number,
  nowMs: number,
): Promise<number> {
  const names = (await readdir(layout.releases)).filter((name) => RELEASE_NAME.test(name))
  const others: { readonly name: string; readonly leftAtMs: number }[] = []
  for (const name of names.filter((each) => !needed.includes(each))) {
    const record = await unless(ABSENT, () => lstat(join(layout.records, name)))
    others.push({ name, leftAtMs: record?.mtimeMs ?? 0 })
  }
  others.sort((a, b) => b.leftAtMs - a.leftAtMs)
  const staying = new Set(names)
  let dueInMs = Infinity
  for (const [i, { name, leftAtMs }] of others.slice(keep - 1).entries()) {
    const restMs = leftAtMs + GRACE_MS - nowMs
    if (restMs > 0 && i < GRACED_MAX) {
      dueInMs = Math.min(dueInMs, restMs)
      continue
    }
    await rename(join(layout.releases, name), join(layout.work, randomUUID()))
    staying.delete(name)
  }
  if (staying.size < names.length) await syncPath(layout.releases)
  for (const name of await readdir(layout.records))
    if (!staying.has(name)) await rm(join(layout.records, name))
  return dueInMs
}
