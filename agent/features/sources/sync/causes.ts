import type { TargetReport } from '../../../../providers/sources/source.ts'

/** Whether the error of a folder is that of its command (`CommandFailed`), and not of a write. */
export function hasCommandFailed({ error }: TargetReport): boolean {
  return error !== null && /^for \S+ the command /.test(error)
}

/** Where the output of a failed command is. */
export function commandLogText(source: string): string {
  return `the log of \`files sync\` on that host, such as \`journalctl -u constellation-files@${source}\``
}
