import { short, type TargetReport } from '../../../../providers/sources/source.ts'

/** Writes the error of a folder whose command has failed for a release. Agents up to 0.7.0 recognise its beginning. */
export function commandFailureText(release: string, failure: string, outcome: string): string {
  return `for ${short(release)} the command ${failure}; ${outcome}`
}

/** Whether the error of a folder comes from its command, and not from writing the files. */
export function hasCommandFailed({ error, isOfCommand, sync }: TargetReport): boolean {
  return error !== null && isOfCommand === true && sync === undefined
}

/** Where the output of a failed command is. */
export function commandLogText(source: string): string {
  return `the log of \`files sync\` on that host, such as \`journalctl -u constellation-files@${source}\``
}
