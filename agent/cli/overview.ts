import type { Command } from 'commander'
import type { CliIo } from './io.ts'

/** The headings of `constellation --help`, in order. */
const GROUPS = [
  'Get started',
  'Inspect',
  'Services',
  'Keys and locks',
  'Nodes',
  'Cluster',
  'Security',
  'Other',
] as const

/** A command with its line in `constellation --help`. */
export interface CommandEntry {
  readonly group: (typeof GROUPS)[number]
  /** At most 64 characters, so that the line fits a terminal. No full stop. */
  readonly summary: string
  build(io: CliIo, program: Command): Command
}

/** Adds these commands to the program, whose help then lists them in groups, one line each. */
export function addCommands(program: Command, entries: readonly CommandEntry[], io: CliIo): void {
  program.configureHelp({ subcommandTerm: (command) => command.name() })
  for (const heading of GROUPS) {
    for (const { summary, build } of entries.filter(({ group }) => group === heading))
      program.addCommand(build(io, program).helpGroup(`${heading}:`).summary(summary))
  }
}
