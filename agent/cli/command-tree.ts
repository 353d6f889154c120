import type { Command } from 'commander'
import { suggest } from '../../runtime/suggest.ts'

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
 */
export function withNameFirst(group: Command, list: Command, thing: string): Command {
  return group
    .argument(`[${thing}]`, `show this ${thing}; its name may also stand before a command`)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(async () => {
      const [name = '', word = '', ...rest] = group.args
      const verb = name.startsWith('-') ? undefined : childOf(group, word)
      await (verb ?? list).parseAsync(verb === undefined ? group.args : [name, ...rest], { from: 'user' })
    })
}
