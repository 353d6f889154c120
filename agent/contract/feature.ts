import type { Command } from 'commander'
import type { CliIo } from '../cli/io.ts'
import type { CommandEntry } from '../cli/overview.ts'
import type { Host } from './host.ts'
import type { FeatureTables } from './tables.ts'

/** One folder below `agent/features/`. `features/all.ts` lists them; CONTRIBUTING.md shows a whole one. */
export interface Feature<Options = unknown> extends FeatureTables<Options> {
  /** The `part` of its log lines, and a part of its keys. It never changes. */
  readonly name: string
  readonly commands?: readonly CommandEntry[]
  /** Adds subcommands or options to commands of the core. */
  extendCommands?(program: Command, io: CliIo): void
  /** Imports what runs in the agent. `setUp` builds it and adds it to the host; it starts nothing. */
  load?(): Promise<{ setUp(host: Host<Options>): void }>
}
