import { SourceError } from '../../../../providers/sources/errors.ts'
import { type Revision, type Source, short } from '../../../../providers/sources/source.ts'
import { listed } from '../../../../runtime/words.ts'

const PREFIX = /^[0-9a-f]{4,64}$/

/** @throws SourceError `SRC_REFUSED` if the source has none yet */
export function currentOf({ name, revisions }: Source): Revision {
  const current = revisions.at(-1)
  if (current !== undefined) return current
  throw new SourceError(
    'SRC_REFUSED',
    `"${name}" has no revision yet; \`constellation files list ${name}\` says why`,
  )
}

/** The revision whose id or commit begins so. @throws SourceError `SRC_NOT_FOUND`, or `SRC_REFUSED` unless there is just one */
export function revisionAt({ name, revisions }: Source, typed: string): Revision {
  const prefix = typed.toLowerCase()
  const history = `\`constellation files history ${name}\` lists those that are kept`
  if (!PREFIX.test(prefix))
    throw new SourceError('SRC_REFUSED', `a revision is at least 4 digits of an id or a commit; ${history}`)
  const found = revisions.filter(({ id, commit }) => id.startsWith(prefix) || commit?.startsWith(prefix))
  if (found[0] === undefined)
    throw new SourceError('SRC_NOT_FOUND', `"${name}" has no revision ${prefix}; ${history}`)
  if (found.length === 1) return found[0]
  const ids = listed(found.map(({ id }) => short(id)))
  throw new SourceError('SRC_REFUSED', `${prefix} fits the revisions ${ids}; give one of these`)
}

/**
 * Where a rollback leads if it names no revision. After a rollback that would be the revision which was just left, so a second
 * one, such as the repeat of a request whose answer was lost, is refused.
 * @throws SourceError `SRC_REFUSED`
 */
export function previousOf(source: Source): Revision {
  const { name, revisions } = source
  const [current, previous] = [currentOf(source), revisions.at(-2)]
  if (previous === undefined)
    throw new SourceError('SRC_REFUSED', `"${name}" has no revision but ${short(current.id)}`)
  if (current.cause !== 'rollback') return previous
  throw new SourceError(
    'SRC_REFUSED',
    `"${name}" has been rolled back from ${short(previous.id)} to ${short(current.id)} already; to go elsewhere, name a revision of \`constellation files history ${name}\``,
  )
}
