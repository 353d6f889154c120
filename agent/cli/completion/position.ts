import type { Argument, Command, Option } from 'commander'
import { childOf } from '../command-tree.ts'

/** What the words before the cursor say about the next one. */
export interface Position {
  readonly command: Command
  /** The option whose value comes next. */
  readonly option: Option | undefined
  /** The argument that comes next. */
  readonly argument: Argument | undefined
  readonly takesCommand: boolean
  readonly takesOption: boolean
  /** The options so far, named as commander names them. They say which agent to ask. */
  readonly given: Readonly<Record<string, string | true>>
}

/** Follows the words behind the name of the program through its commands. Unknown options are skipped. */
export function positionAfter(program: Command, words: readonly string[]): Position {
  const isHelp = words[0] === 'help'
  const given: Record<string, string | true> = {}
  let command = program
  let option: Option | undefined
  let argumentCount = 0
  let takesOption = true
  for (const word of words.slice(isHelp ? 1 : 0)) {
    const child = argumentCount === 0 ? childOf(command, word) : undefined
    if (option !== undefined) {
      given[option.attributeName()] = word
      option = undefined
    } else if (takesOption && word === '--') takesOption = false
    else if (takesOption && /^-./.test(word)) {
      const [flag, value] = splitOption(word)
      const found = command.options.find((each) => each.long === flag || each.short === flag)
      if (found?.required === true && value === undefined) option = found
      else if (found !== undefined) given[found.attributeName()] = value ?? true
    } else if (child !== undefined) command = child
    else argumentCount++
  }
  const all = isHelp ? [] : command.registeredArguments
  const argument = all[argumentCount] ?? all.find((each) => each.variadic)
  return { command, option, argument, takesCommand: argumentCount === 0 && takesOption, takesOption, given }
}

/** Splits `--flag=value`. Any other word has no value. */
export function splitOption(word: string): readonly [flag: string, value?: string] {
  const at = word.startsWith('--') ? word.indexOf('=') : -1
  return at < 0 ? [word] : [word.slice(0, at), word.slice(at + 1)]
}
