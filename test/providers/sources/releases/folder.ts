import { mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Releases, type ReleasesOptions } from '../../../../providers/sources/releases/releases.ts'
import { MEMORY_DIR } from '../../../memory-dir.ts'
import { type Files, filesIn, Trees } from './trees.ts'

export const NEVER: AbortSignal = new AbortController().signal
export const AT = '2024-05-01T12:00:00.700Z'

/** An empty folder that goes away with the test. */
export function scratch(t: Test): string {
  const top = realpathSync(mkdtempSync(join(MEMORY_DIR, 'releases-')))
  t.teardown(() => rmSync(top, { recursive: true, force: true }))
  return top
}

/** The releases of the source `site` in a folder that does not exist yet. */
export function target(t: Test, options: Partial<ReleasesOptions> = {}) {
  const folder = options.folder ?? join(scratch(t), 'site')
  const releases = new Releases({ folder, source: 'site', ...options })
  t.teardown(() => releases.close())
  const trees = new Trees()
  return {
    folder,
    releases,
    trees,
    /** The path of a file, through the link. */
    path: (file = '') => join(folder, 'current', file),
    files: () => filesIn(join(folder, 'current')),
    names: () => readdirSync(join(folder, 'releases')).sort(),
    /** Answers the id. `trees.reads` then has what this has read. */
    async publish(files: Files, at = AT): Promise<string> {
      const manifest = await trees.add(files)
      trees.reads = []
      await releases.publish({ at }, manifest, trees, NEVER)
      return manifest.id
    },
  }
}
