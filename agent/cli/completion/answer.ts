import type { Argument, Command, Option } from 'commander'
import { visible } from '../../../runtime/visible-text.ts'
import { childOf, childrenOf, summaryOf } from '../command-tree.ts'
import type { CliIo } from '../io.ts'
import { namesFor } from './names.ts'
import { bashReplacement, splitLine } from './shell-words.ts'

/** What the words before the cursor say about the next one. */
interface Position {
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

type Candidate = readonly [word: string, description?: string]

/** Placeholders that the shell completes by itself. */
const PATHS: Readonly<Record<string, string>> = {
  file: 'files',
  files: 'files',
  command: 'files',
  folder: 'folders',
}

/**
 * The lines that answer a script of `scripts.ts`: "files", "folders", or "words" and then one line for each word, with its
 * description behind a tab.
 * @param question the command line up to the cursor; bash adds a NUL and the end of the line that it is going to replace
 */
export async function answerShell(program: Command, question: string, io: CliIo): Promise<readonly string[]> {
  const [line = '', replaced] = question.split('\0')
  const { words, current } = splitLine(line)
  const [flag, value] = splitOption(current)
  const position = positionAfter(program, [...words.slice(1), ...(value === undefined ? [] : [flag])])
  const typed = value ?? current
  const wantsFlag = position.option === undefined && position.takesOption && typed.startsWith('-')
  const paths = PATHS[placeholderOf(position)]
  if (!wantsFlag && paths !== undefined) return [paths]
  const candidates = wantsFlag ? flagsOf(position.command) : await valuesAt(position, typed, io)
  const kept = replaced === undefined ? null : splitLine(line.slice(0, line.length - replaced.length))
  const lines = candidates
    // A name with a line break or a control character cannot be offered as text.
    .filter(([word]) => word.startsWith(typed) && visible(word) === word)
    .map(([word, description = '']) => {
      const whole = value === undefined ? word : `${flag}=${word}`
      return kept === null ? `${whole}\t${description.replace(/\s+/g, ' ')}` : bashReplacement(kept, whole)
    })
  return ['words', ...new Set(lines)]
}

function placeholderOf({ option, argument }: Position): string {
  return (option === undefined ? argument?.name() : /<(.*)>/.exec(option.flags)?.[1]) ?? ''
}

function flagsOf(command: Command): readonly Candidate[] {
  const options = command.createHelp().visibleOptions(command)
  return options.map((option) => [option.long ?? option.flags, option.description])
}

async function valuesAt(position: Position, typed: string, io: CliIo): Promise<readonly Candidate[]> {
  const { command, option, argument, takesCommand, given } = position
  const children = takesCommand && option === undefined ? childrenOf(command) : []
  const names =
    (option ?? argument)?.argChoices ?? (await namesFor(placeholderOf(position), typed, given, io))
  // The command would take a name that begins with a dash for an option.
  const takesDash = option !== undefined || !position.takesOption
  return [
    ...children.map((child): Candidate => [child.name(), summaryOf(child)]),
    ...names.filter((name) => takesDash || !name.startsWith('-')).map((name): Candidate => [name]),
  ]
}

/** Follows the words behind the name of the program through its commands. Unknown options are skipped. */
function positionAfter(program: Command, words: readonly string[]): Position {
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
function splitOption(word: string): readonly [flag: string, value?: string] {
  const at = word.startsWith('--') ? word.indexOf('=') : -1
  return at < 0 ? [word] : [word.slice(0, at), word.slice(at + 1)]
}
