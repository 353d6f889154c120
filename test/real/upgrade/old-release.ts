import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const EARLY_COMMIT = 'd3eb4e1'
/** The builds that a cluster can be upgraded from: early and late 0.1.0, 0.2.0, 0.7.0 and 0.8.0. */
export const OLD_COMMITS = [EARLY_COMMIT, 'd44af02d', 'd00ce293', 'eeb878ce', '7058a409'] as const
const ROOT = join(import.meta.dirname, '../../..')

/** Why the history cannot give this commit; false if it can. */
export function lacksCommit(commit: string): string | false {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT })
  return status !== 0 && `the git history has no commit ${commit}`
}

/** Writes the files of a commit into an empty folder. */
export function extract(commit: string, folder: string): void {
  const archive = join(folder, 'source.tar')
  execFileSync('git', ['archive', '--output', archive, commit], { cwd: ROOT })
  execFileSync('tar', ['-xf', archive], { cwd: folder })
}

/** As `extract`, with the commit's `own` libraries from npm or with `ours`. */
export function unpack(commit: string, folder: string, libraries: 'own' | 'ours'): void {
  extract(commit, folder)
  if (libraries === 'ours') lendLibraries(folder)
  else {
    // Later commits bundle their libraries, and list them all as tools.
    const omit = commit === EARLY_COMMIT ? ['--omit=dev'] : []
    execFileSync('npm', ['ci', ...omit, '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder })
  }
}

/**
 * Early 0.1.0 starts with one library that we no longer have. It only checks requests, so a stand-in accepts them all.
 * package.json lists sorted-btree only for the old releases, whose keys lie in it.
 */
function lendLibraries(folder: string): void {
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const standIn = join(folder, 'agent/node_modules/@fastify/type-provider-typebox')
  mkdirSync(standIn, { recursive: true })
  writeFileSync(join(standIn, 'index.js'), 'exports.TypeBoxValidatorCompiler = () => () => true')
}
