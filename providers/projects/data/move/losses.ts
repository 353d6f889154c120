/* Which losses a move needs the user's consent for, and how it names them. */

import { messageOf } from '../../../../runtime/errors.ts'
import { containerKind } from '../../../../runtime/host-kind.ts'
import { shorten } from '../../../../runtime/text.ts'
import { itemText } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import type { Move } from '../../model/project.ts'
import { PROPERTIES, type Property } from '../copy-contract.ts'
import type { Example } from '../transfer/helper/file-metadata.ts'
import { HelperFailure } from '../transfer/wire.ts'

/** The losses that a move may cause only with the user's consent, because they can break an application or open its files to other users. */
const GRAVE: readonly Property[] = ['unreadable', 'acls', 'attributes']
const ADVICE = 'To move it nevertheless, add --accept-loss'
const NAME_CHARACTERS_MAX = 80
/** How GNU tar and Docker name a file whose owner has no id in a user namespace, and how tar names a device file there. */
const UNSTORABLE =
  /[^/:]+: Cannot change ownership to uid \d+, gid \d+(?=: Invalid argument)|[^/:]+: Cannot mknod|failed to Lchown ".*?" for UID \d+, GID \d+/

/** Returns the losses of files or metadata that stop a move. A move back after a failed start cannot ask the user, so only missing files stop it. */
export function unacceptedLosses(
  { acceptsLoss, undoes }: Move,
  losses: readonly Example[],
): readonly Example[] {
  return acceptsLoss
    ? []
    : losses.filter(({ property }) => (undoes ? property === 'unreadable' : GRAVE.includes(property)))
}

/** Refuses a move that would lose files or metadata without consent. @param why the cause of lost metadata @throws ProjectError `PRJ_REFUSED` */
export function requireAccepted(move: Move, losses: readonly Example[], why: string): void {
  const grave = unacceptedLosses(move, losses)
  if (grave.length === 0) return
  const reason = grave.every(({ property }) => property === 'unreadable') ? '' : `: ${shorten(why, 300)}`
  throw refused(`the copy would lack ${lossText(grave)}${reason}. ${ADVICE}`)
}

/** Describes for users what a move cannot copy, such as ACLs, with one example file for each kind of loss. */
export function lossText(losses: readonly Example[]): string {
  const firsts = Object.keys(PROPERTIES).flatMap(
    (each) => losses.find(({ property }) => property === each) ?? [],
  )
  return firsts
    .map(({ property, key, name }) => {
      const path = shorten(Buffer.from(`.${name}`, 'latin1').toString(), NAME_CHARACTERS_MAX)
      return `${PROPERTIES[property]} (see ${name && `${JSON.stringify(path)} in `}${itemText(key)})`
    })
    .join(', ')
}

/**
 * Has the source host's helper container look for files and metadata that a move could lose. Returns null if that fails and the move may go on regardless.
 * @throws ProjectError `PRJ_REFUSED` if it may not; what `survey` throws, except HelperFailure
 */
export async function runSurvey(
  move: Move,
  survey: () => Promise<unknown>,
): Promise<readonly Example[] | null> {
  const found = await collectExamples(survey)
  if (!(found instanceof HelperFailure)) return found
  if (move.acceptsLoss || move.undoes) return null
  throw refused(
    `the copy might lack ${GRAVE.map((each) => PROPERTIES[each]).join(', ')}, since the data cannot be examined (${shorten(found.message, 300)}). ${ADVICE}`,
  )
}

/** Returns the example files that a move's helper container reports, or its failure. A failed call is tried once more, with a new container. */
export async function collectExamples(
  call: () => Promise<unknown>,
): Promise<readonly Example[] | HelperFailure> {
  for (let isLast = false; ; isLast = true) {
    try {
      return (await call()) as readonly Example[]
    } catch (error) {
      if (!(error instanceof HelperFailure)) throw error
      if (isLast) return error
    }
  }
}

/**
 * Turns the failure to store a file into a refusal if this host is an unprivileged container that can never store it. A further try would only keep
 * the project stopped. Other failures pass.
 * @throws ProjectError `PRJ_REFUSED`
 */
export function refuseUnstorable(error: unknown, node: string): void {
  const [complaint] = UNSTORABLE.exec(messageOf(error)) ?? []
  if (complaint === undefined || containerKind() !== 'unprivileged') return
  throw refused(
    `${node} is an unprivileged container, which has neither device files nor the owners beyond its range of ids (${shorten(complaint, 200)}). Change that file, or choose another host`,
  )
}
