/*
 * Phrases that are stored in the record of a project and recognised again, possibly by another release. Their wording is part of the
 * stored format and must not change.
 */

/** Begins `Rollout.reason` if a user has ended the rollout. */
export const GIVEN_UP = 'given up'

/** Ends `Rollout.reason` if another deploy has replaced the rollout. */
export const FOR_NEWER = 'for a newer one'
/** Ends the outcome of a rollout that was aborted while it was preparing. */
export const NOTHING_CHANGED = 'nothing has changed'
/** `Version.by` of an automatic update. */
export const AUTO_UPDATE = 'auto-update'
const NOT_ADMITTED = '" is not admitted: '
/** An admission command that ends in any other way, such as by a timeout, has not judged the image. */
export const EXITED_WITH = 'has ended with exit code'
const SECRET_CAUSE = 'the secret'

/** Tells from `Rollout.reason` whether a user has ended the rollout, as opposed to a failure. */
export function isGivenUp(reason: string | null): boolean {
  return reason?.startsWith(GIVEN_UP) === true
}

/** Returns `Version.cause` for a version that rolls out new values of these secrets. */
export function secretCause(names: readonly string[]): string {
  return `${SECRET_CAUSE}${names.length > 1 ? 's' : ''} ${names.join(', ')} changed`
}

/** Tells whether `Version.cause` comes from `secretCause`. */
export function isSecretCause(cause: string): boolean {
  return cause.startsWith(SECRET_CAUSE)
}

/** Returns the text of the outcome of a rollout that has failed or was given up. @param rest says what runs now */
export function unsuccessfulText(version: number, reason: string | null, rest: string): string {
  return `version ${version} ${isGivenUp(reason) ? 'was' : 'failed:'} ${reason}; ${rest}`
}

/** Tells whether a text is the `unsuccessfulText` of a rollout that has failed. */
export function isFailureText(text: string): boolean {
  return /^version \d+ failed/.test(text)
}

/** Returns what follows "version 3 failed: " in an `unsuccessfulText`; null for any other text. */
export function failureIn(text: string): string | null {
  return /^version \d+ failed: (.*)$/s.exec(text)?.[1] ?? null
}

/** Removes the version from the beginning of an `unsuccessfulText`, for a table that shows the version already. */
export function withoutVersion(text: string): string {
  return text.replace(/^version \d+ (was )?/, '')
}

/** Returns the text of a failure so that it names its backup target exactly once. */
export function withAddress({ address, text }: { readonly address: string; readonly text: string }): string {
  return text.includes(address) ? text : `${address}: ${text}`
}

/** Returns the text of the report about an image that a host's admission command keeps from running. */
export function notAdmittedText(image: string, reason: string): string {
  return `the image "${image}${NOT_ADMITTED}${reason}`
}

/** Tells whether an `unsuccessfulText` is of a rollout that a `notAdmittedText` has ended before any container started. */
export function isNotAdmittedText(text: string): boolean {
  return text.includes(NOT_ADMITTED) && text.endsWith(`; ${NOTHING_CHANGED}`)
}

/**
 * Tells whether an `unsuccessfulText` is of a rollout that failed before any container started, or that a stop or a deploy cut short.
 * An image that the admission command has judged and refused counts as tried, because each further attempt would cost a backup.
 */
export function isUntriedText(text: string): boolean {
  if (isNotAdmittedText(text)) return !text.includes(EXITED_WITH)
  if (isFailureText(text)) return text.endsWith(`; ${NOTHING_CHANGED}`)
  return text.includes(` was ${GIVEN_UP}; `) || text.endsWith(`${FOR_NEWER}; ${NOTHING_CHANGED}`)
}

/** Returns the id in the result of a successful backup, which begins with "backup ID has"; null for any other text. */
export function backupIdIn(text: string): string | null {
  return /^backup (\w+) has /.exec(text)?.[1] ?? null
}

/** Returns the text of the report about a service whose container ends soon after each start. */
export function crashLoopText(service: string): string {
  return `"${service}" keeps ending; see its log`
}
