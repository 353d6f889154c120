import { type Command, Option } from 'commander'
import type { SetupChoices, SetupFlag } from '../../contract/setup.ts'
import { nonEmpty } from '../argument-values.ts'
import type { CliIo } from '../io.ts'

/** The flags that the features add to `init` and `setup`. */
export function allFlags(io: CliIo): readonly SetupFlag[] {
  return io.tables.setups.flatMap(({ flags }) => flags)
}

/** Those of them that are about one host, and which `join` therefore has too. */
export function hostFlags(io: CliIo): readonly SetupFlag[] {
  return allFlags(io).filter(({ setting, isForCluster }) => setting === undefined && !isForCluster)
}

/** Adds these flags and `--verbose` to a command. */
export function addSetupFlags(command: Command, flags: readonly SetupFlag[]): Command {
  for (const flag of flags) command.addOption(optionOf(flag))
  return command.option('--verbose', 'print each change')
}

/** The flags of the features among the parsed options of a command. A `--no-` flag counts as none. */
export function choicesIn(options: object, io: CliIo): SetupChoices {
  const parsed = options as Readonly<Record<string, string | boolean>>
  return Object.fromEntries(
    allFlags(io).flatMap((flag) => {
      const value = parsed[optionOf(flag).attributeName()]
      return value === undefined || value === false ? [] : [[flag.name, value]]
    }),
  )
}

/** Choices as the words of a command line. */
export function flagWords(choices: SetupChoices): readonly string[] {
  return Object.entries(choices).flatMap(([name, value]) => [`--${name}`, ...(value === true ? [] : [value])])
}

/** Returns what people call the thing that a flag sets up. */
export function titleOf(flag: string, flags: readonly SetupFlag[]): string {
  return flags.find(({ name }) => name === flag)?.title ?? `--${flag}`
}

function optionOf({ name, value, description }: SetupFlag): Option {
  if (value === undefined) return new Option(`--${name}`, description)
  return new Option(`--${name} <${value}>`, description).argParser(nonEmpty)
}
