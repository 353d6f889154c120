import type { Command, Option } from 'commander'

/* What the help knows about commands and options, and commander has no field for. */

/** The help group of the options that say which agent to ask, and how. */
export const CONNECTION_GROUP = 'Connection:'

const EXAMPLES = new WeakMap<Command, readonly string[]>()
const ONLY_IN_FULL_HELP = new WeakSet<Command | Option>()

/** Gives a command the command lines with which its help begins. */
export function withExamples(command: Command, examples: readonly string[]): Command {
  EXAMPLES.set(command, examples)
  return command
}

/** Returns the examples of a command, each behind a prompt. */
export function examplesOf(command: Command): readonly string[] {
  return (EXAMPLES.get(command) ?? []).map((example) => `$ ${example}`)
}

/**
 * Leaves a rarely used command or a second spelling to `help --all`. A marked `--no-x` shares the line of `--x`. Commander's own way
 * to hide them would also take them out of the man pages, the completion and the reference.
 */
export function onlyInFullHelp<Item extends Command | Option>(item: Item): Item {
  ONLY_IN_FULL_HELP.add(item)
  return item
}

/** Tells whether `--help` gives a command or an option a line of its own. */
export function isInShortHelp(item: Command | Option): boolean {
  return !ONLY_IN_FULL_HELP.has(item)
}
