import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { GitOrigin } from '../../source.ts'
import { type Git, GitFailure } from './program.ts'

/** What the `ref` of an origin stands for. */
export interface ResolvedRef {
  /** The full name of a ref, or the id of a commit. */
  readonly name: string
  readonly commit: string
}

const OBJECT_ID = /^([0-9a-f]{40}|[0-9a-f]{64})$/i
/** The next fetch offers this to the server, which then sends only what differs. */
const KEPT = 'refs/origin/kept'
const FETCH = ['fetch', '--progress', '--no-tags', '--no-recurse-submodules']

/**
 * Asks the server where the ref points, unless it is the id of a commit.
 * @throws SourceError `SRC_REFUSED` if there is no such ref, or two; as `Git.stream`
 */
export async function resolveRef(git: Git, { url, ref }: GitOrigin): Promise<ResolvedRef> {
  if (ref !== null && OBJECT_ID.test(ref)) return { name: ref.toLowerCase(), commit: ref.toLowerCase() }
  const isShort = ref !== null && ref !== 'HEAD' && !ref.startsWith('refs/')
  const names = isShort ? [`refs/heads/${ref}`, `refs/tags/${ref}`] : [ref ?? 'HEAD']
  // With these flags the server leaves out its other refs, such as one for each pull request.
  const kinds = isShort ? ['--heads', '--tags'] : []
  const patterns = names.flatMap((name) => [name, `${name}^{}`])
  const text = await git.text(['ls-remote', ...kinds, '--', url, ...patterns], { mayStall: true })
  const ids = new Map(text.split('\n').map((line) => [line.split('\t')[1], line.split('\t')[0]]))
  const [found, other] = names.flatMap((name) => {
    const commit = ids.get(`${name}^{}`) ?? ids.get(name)
    return commit === undefined ? [] : [{ name, commit }]
  })
  if (found && !other) return found
  if (ref === null || ref === 'HEAD')
    refuse(
      'the repository is empty, or its default branch does not exist; push to it, or name a branch with --ref',
    )
  if (other)
    refuse(`${quoted(ref)} is both a branch and a tag; give --ref as ${names.map(quoted).join(' or ')}`)
  const remedy = /^[0-9a-f]{4,}$/i.test(ref) ? 'give a commit with all of its digits' : 'check --ref'
  refuse(`the repository has no branch or tag ${quoted(ref)}; ${remedy}`)
}

/**
 * Gets what is wanted into the repository, without its history. Answers the commit, which is a later one if the ref has moved.
 * @throws SourceError `SRC_REFUSED` if it is no commit; as `Git.stream`
 */
export async function download(
  git: Git,
  url: string,
  { name }: ResolvedRef,
  where: { readonly repository: string; readonly signal: AbortSignal },
): Promise<string> {
  const options = { ...where, mayStall: true }
  const isId = OBJECT_ID.test(name)
  try {
    await git.text([...FETCH, '--depth=1', '--', url, `+${name}:${KEPT}`], options)
  } catch (error) {
    if (!(isId && error instanceof GitFailure && error.message.includes('unadvertised object'))) throw error
    // Before version 2 of the protocol, which sshd lets through only if told to, a commit is found only in the history of a ref.
    const all = ['+refs/heads/*:refs/origin/heads/*', '+refs/tags/*:refs/origin/tags/*']
    await git.text([...FETCH, `--depth=${2 ** 31 - 1}`, '--', url, ...all], options)
  }
  const input = `${isId ? name : KEPT}^{commit}\n`
  const commit = (await git.text(['cat-file', '--batch-check=%(objectname)'], { ...options, input })).trim()
  return OBJECT_ID.test(commit)
    ? commit
    : refuse(`${quoted(name)} is no commit of the repository; check --ref`)
}

function refuse(why: string): never {
  throw new SourceError('SRC_REFUSED', why)
}
