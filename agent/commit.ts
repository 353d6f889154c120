import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** `git archive` writes the commit here (.gitattributes). */
const ARCHIVED = '$Format:%H$'
const DIGITS = 8

/**
 * The abbreviated commit of this program, with `-dirty` if tracked files differ from it; null if it is unknown. The bundler
 * replaces this module by its answer, so a release never runs git.
 */
export function commit(): string | null {
  const root = join(import.meta.dirname, '..')
  // Without this check, git would name the commit of any repository that the sources were unpacked in.
  if (!existsSync(join(root, '.git'))) return ARCHIVED.startsWith('$') ? null : ARCHIVED.slice(0, DIGITS)
  const args = ['describe', '--always', '--dirty', `--abbrev=${DIGITS}`, '--exclude=*']
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' })
  return status === 0 ? stdout.trim() : null
}
