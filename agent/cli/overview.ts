import type { Command } from 'commander'
import { onlyInFullHelp } from './help/marks.ts'
import type { CliIo } from './io.ts'

/** The headings of `constellation help --all`, in order. */
const GROUPS = [
  'Get started',
  'Projects',
  'Inspect',
  'Services',
  'Keys and locks',
  'Nodes',
  'Cluster',
  'Security',
  'Other',
] as const

/** A command with its line in `constellation help --all`. */
export interface CommandEntry {
  readonly group: (typeof GROUPS)[number]
  /** At most 64 characters, so that the line fits a terminal. No full stop. */
  readonly summary: string
  /** Whether `constellation --help` lists it too. That has room for a dozen commands. */
  readonly isDaily?: boolean
  build(io: CliIo, program: Command): Command
}

/** Adds these commands to the program, whose help then lists them in groups, one line each. */
export function addCommands(program: Command, entries: readonly CommandEntry[], io: CliIo): void {
  for (const heading of GROUPS) {
    for (const { summary, isDaily, build } of entries.filter(({ group }) => group === heading)) {
      const command = build(io, program).helpGroup(`${heading}:`).summary(summary)
      program.addCommand(isDaily ? command : onlyInFullHelp(command))
    }
  }
}
