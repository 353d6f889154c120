import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdtempSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../scripts/package/files.ts'
import { ARCHITECTURE, asUser } from '../../packages/built.ts'
import { extract, lacksCommit } from '../../real/upgrade/old-release.ts'

/** The package under test, on hosts that are set up with an earlier one. The quick start's pattern does not match its name. */
export const NEXT_PACKAGE = 'next.deb'

/**
 * Returns a new folder with the Debian package of a commit, and with `NEXT_PACKAGE`.
 * @param shared the folder with the package under test
 */
export async function withEarlierPackage(shared: string, commit: string): Promise<string> {
  const cached = join(ROOT, `node_modules/.cache/package-${commit}`)
  if (!existsSync(cached)) await build(commit, mkdtempSync(join(shared, 'source-')), cached)
  const folder = mkdtempSync(join(shared, 'earlier-'))
  cpSync(cached, folder, { recursive: true })
  copyFileSync(globSync(join(shared, '*.deb')).join(), join(folder, NEXT_PACKAGE))
  chmodSync(folder, 0o755)
  return folder
}

/** The commit is built with its own libraries and its own Node, as its users have it. */
async function build(commit: string, source: string, output: string): Promise<void> {
  const lack = lacksCommit(commit)
  if (lack) throw new Error(lack)
  extract(commit, source)
  await asUser(source, 'npm', 'ci')
  const flags = ['--quick', '--arch', ARCHITECTURE, '--output', `${output}.part`]
  await asUser(source, 'npm', 'run', 'package', '--', 'deb', ...flags)
  renameSync(`${output}.part`, output)
  rmSync(source, { recursive: true })
}
