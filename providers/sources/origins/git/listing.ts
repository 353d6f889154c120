import { isUtf8 } from 'node:buffer'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { refuse } from '../../entry.ts'
import { checkCount } from '../../manifest.ts'
import type { Git } from './program.ts'

/** A file or a link in a commit. */
export interface GitTreeEntry {
  readonly path: string
  /** Of its blob. */
  readonly id: string
  readonly kind: 'file' | 'executable' | 'link'
}

/** More than any line with a path that a tree may have. */
const LINE_BYTES_MAX = 4096
const SUBMODULE =
  'is a submodule, which is not fetched; add its repository as a source of its own, and choose a --path without it'

/**
 * What a commit has below the folder `top`.
 * @throws SourceError `SRC_REFUSED` if that is no folder, or for a submodule, a name that cannot be kept, or too many files; as `Git.stream`
 */
export async function listFiles(
  git: Git,
  repository: string,
  commit: string,
  top: string | null,
): Promise<readonly GitTreeEntry[]> {
  const options = { repository, mayStall: true }
  let tree = commit
  if (top !== null) {
    const [, type, id] = (await git.text(['ls-tree', '-z', commit, '--', top], options)).split(/[ \t]/)
    if (type === 'commit') refuse(top, SUBMODULE)
    if (type === 'blob') refuse(top, 'is a file or a link; --path takes a folder')
    tree = id ?? refuse(top, `is not in the commit ${commit.slice(0, 7)}; check --path`)
  }
  const listed: GitTreeEntry[] = []
  let rest: Buffer = Buffer.alloc(0)
  for await (const chunk of git.stream(['ls-tree', '-r', '-z', tree], options)) {
    rest = Buffer.concat([rest, chunk])
    for (let end = rest.indexOf(0); end >= 0; end = rest.indexOf(0)) {
      listed.push(parseLine(rest.subarray(0, end)))
      rest = rest.subarray(end + 1)
    }
    if (rest.length > LINE_BYTES_MAX) refuse(rest.subarray(rest.indexOf('\t') + 1).toString(), 'is too long')
    checkCount(listed.length)
    await nextTurn()
  }
  return listed
}

/** `MODE TYPE ID<tab>PATH` */
function parseLine(line: Buffer): GitTreeEntry {
  const tab = line.indexOf(9)
  const [mode, type, id = ''] = line.toString('latin1', 0, tab).split(' ')
  const path = line.toString('utf8', tab + 1)
  if (path.includes('\ufffd') && !isUtf8(line)) refuse(path, 'has a name that is not UTF-8; rename it')
  if (type === 'commit') refuse(path, SUBMODULE)
  // Whoever ran git in a copy would obey its settings and hooks.
  if (/(^|\/)\.git(\/|$)/i.test(path)) refuse(path, 'has a name that git itself does not check out')
  return { path, id, kind: mode === '120000' ? 'link' : mode === '100755' ? 'executable' : 'file' }
}
