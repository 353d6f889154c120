import type { Command } from 'commander'
import { suggest } from '../../runtime/suggest.ts'

/** For each group whose things may stand before the verb: its `list`, and its verbs by the release that has added them. */
const NAME_FIRST = new WeakMap<
  Command,
  { readonly list: Command; readonly releases: readonly (readonly string[])[] }
>()

/** The subcommand with this name or alias. */
export function childOf(command: Command, name: string): Command | undefined {
  return command.commands.find((each) => each.name() === name || each.aliases().includes(name))
}

/** The subcommands that the help lists. */
export function childrenOf(command: Command): readonly Command[] {
  return command.createHelp().visibleCommands(command)
}

/** The first sentence of a command's description, without its full stop. */
export function summaryOf(command: Command): string {
  const [sentence = ''] = command.description().split(/\.(?:\s|$)/)
  return sentence.replace(/\s+/g, ' ')
}

/** " (Did you mean NAME?)" if `word` is close to a subcommand or one of `others`, else "". */
export function didYouMean(command: Command, word: string, others: readonly string[] = []): string {
  const better = suggest(word, [...others, ...childrenOf(command).map((child) => child.name())])
  return better === null ? '' : ` (Did you mean ${better}?)`
}

/**
 * Lets the name of a `thing` stand before the verb: `projects shop logs` is `projects logs shop`. Without a verb it is `list`. The
 * verb checks all words.
 * @param reserved the verbs that always mean the verb. A thing that is called like any other verb, which a later release has added,
 * can still be shown and stand before an older verb, so such a verb must take the name of a thing.
 * @param later the verbs of each later release, oldest first. A verb that is in no list is the newest.
 */
export function withNameFirst(
  group: Command,
  list: Command,
  thing: string,
  reserved: readonly string[] = group.commands.flatMap((verb) => [verb.name(), ...verb.aliases()]),
  ...later: readonly (readonly string[])[]
): Command {
  NAME_FIRST.set(group, { list, releases: [reserved, ...later] })
  return group
    .argument(`[${thing}]`, `show this ${thing}; its name may also stand before a command`)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(async () => {
      const words = group.args.slice(0, 2).filter((word) => !word.startsWith('-'))
      if (words.length === 2) group.error(unknownVerb(group, words))
      await list.parseAsync(group.args, { from: 'user' })
    })
}

/** Puts the verb of such a group before the name. That must precede the parsing, which would lose what `--` protects. */
export function withVerbFirst(program: Command, args: readonly string[]): readonly string[] {
  const [first = '', name = '', verb = '', ...rest] = args
  const group = childOf(program, first)
  const { list, releases = [] } = (group && NAME_FIRST.get(group)) ?? {}
  const [reserved = []] = releases
  if (group === undefined || list === undefined || name.startsWith('-') || reserved.includes(name))
    return args
  if (!childOf(group, name)) return childOf(group, verb) ? [first, verb, name, ...rest] : args
  const ageOf = (word: string): number => releases.toReversed().findIndex((verbs) => verbs.includes(word))
  // Words that an earlier release has accepted keep their meaning.
  const older = ageOf(verb) > ageOf(name) ? childOf(group, verb) : undefined
  if (older && takesWords(older, [name, ...rest])) return [first, verb, name, ...rest]
  return areOptionsOf(list, args.slice(2)) ? [first, list.name(), ...args.slice(1)] : args
}

/** Tells whether a command has room for the words before the first option. */
function takesWords({ registeredArguments }: Command, words: readonly string[]): boolean {
  const count = [...words, '-'].findIndex((word) => word.startsWith('-'))
  return count <= registeredArguments.length || registeredArguments.some(({ variadic }) => variadic)
}

/** Tells whether all words are options of a command, or their values. */
function areOptionsOf(command: Command, [word, ...rest]: readonly string[]): boolean {
  if (word === undefined) return true
  const option = command.options.find(({ short, long }) => [short, long].includes(word.replace(/=.*/s, '')))
  return (
    option !== undefined && areOptionsOf(command, rest.slice(Number(option.required && !word.includes('='))))
  )
}

/** Either word may be meant as the verb. A short one resembles a verb by chance, as "shop" does "stop". */
function unknownVerb(group: Command, words: readonly string[]): string {
  const misspelt = words.find((word) => word.length > 4 && didYouMean(group, word) !== '')
  if (misspelt !== undefined) return `error: unknown command '${misspelt}'${didYouMean(group, misspelt)}`
  const verbs = childrenOf(group).map((child) => child.name())
  return `error: unknown command '${words.join(' ')}'; the commands are ${verbs.join(', ')}`
}

/** The whole command line, as it was typed. */
export function typedWords(command: Command): readonly string[] {
  // The types of commander lack this field.
  return command.parent ? typedWords(command.parent) : (command as Command & { rawArgs: string[] }).rawArgs
}
