import { short, type TargetReport } from '../../../../providers/sources/source.ts'

/** `files sync` reports its error as text, and may be of another release than the reader, so these words must not change. */
const commandFailurePrefix = (release: string): string => `for ${release} the command `
const COMMAND_FAILURE = new RegExp(`^${commandFailurePrefix('\\S+')}`)

/** Writes the error of a folder whose command has failed for a release, in the form that `hasCommandFailed` recognises. */
export function commandFailureText(release: string, failure: string, outcome: string): string {
  return `${commandFailurePrefix(short(release))}${failure}; ${outcome}`
}

/** Whether the error of a folder comes from its command, and not from writing the files. */
export function hasCommandFailed({ error }: TargetReport): boolean {
  return error !== null && COMMAND_FAILURE.test(error)
}

/** Where the output of a failed command is. */
export function commandLogText(source: string): string {
  return `the log of \`files sync\` on that host, such as \`journalctl -u constellation-files@${source}\``
}
