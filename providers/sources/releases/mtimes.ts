import { setImmediate as nextTurn } from 'node:timers/promises'
import { isSame, type SourceEntry } from '../entry.ts'
import type { Manifest } from '../manifest.ts'
import type { WrittenTree } from './release.ts'

const DAY_S = 86_400
const PAGES_AT_ONCE = 64

/**
 * The mtime of a changed file, in Unix seconds: the time of its revision, so that all hosts make the same ETag of it. Web servers
 * compare whole seconds, so it is later than the mtime that it replaces, unless that came from a clock that was far ahead.
 */
export function nextMtime(at: number, replaced: number | undefined): number {
  const isUsable = replaced !== undefined && (replaced === at || replaced < Date.now() / 1000 + DAY_S)
  return isUsable ? Math.max(at, replaced + 1) : at
}

/** The mtimes of a tree that follows `base`, and by path those of its new and changed entries. */
export async function mtimesOf(
  base: WrittenTree | null,
  manifest: Manifest,
  at: number,
): Promise<{ readonly mtimes: WrittenTree['mtimes']; readonly changed: ReadonlyMap<string, number> }> {
  const kept = new Set(manifest.pages.map(({ hash }) => hash))
  const shared = new Map<string, readonly number[]>()
  const before = new Map<string, readonly [SourceEntry, number]>()
  let read = 0
  for (const [page, { hash, entries }] of base?.manifest.pages.entries() ?? []) {
    const times = base?.mtimes[page] ?? []
    if (kept.has(hash)) {
      shared.set(hash, times)
      continue
    }
    for (const [i, entry] of entries.entries()) before.set(entry.path, [entry, times[i] ?? at])
    if (++read % PAGES_AT_ONCE === 0) await nextTurn()
  }
  const changed = new Map<string, number>()
  const mtimeOf = (entry: SourceEntry): number => {
    const [was, mtime] = before.get(entry.path) ?? []
    if (was !== undefined && mtime !== undefined && isSame(was, entry)) return mtime
    const next = nextMtime(at, mtime)
    changed.set(entry.path, next)
    return next
  }
  const mtimes: (readonly number[])[] = []
  for (const { hash, entries } of manifest.pages) {
    mtimes.push(shared.get(hash) ?? entries.map(mtimeOf))
    if (!shared.has(hash) && ++read % PAGES_AT_ONCE === 0) await nextTurn()
  }
  return { mtimes, changed }
}
