import type { Command, Help, Option } from 'commander'
import { summaryOf } from '../command-tree.ts'
import { CONNECTION_GROUP, examplesOf, isInShortHelp } from './marks.ts'
import { USUAL_WIDTH } from './notes.ts'

/** One argument, option or command, with the heading that it stands under. */
interface HelpRow {
  readonly heading: string
  readonly term: string
  readonly text: string
}

const COMMANDS_HEADING = 'Commands:'

/** Formats `--help`: the options for the connection take one line, and second spellings and rarely used commands are left out. */
export function shortHelp(command: Command, help: Help): string {
  const options = help.visibleOptions(command)
  const own = options.filter((option) => !isForConnection(option) && option.long !== '--help')
  const commands = help.visibleCommands(command).filter(isInShortHelp).map(commandRow)
  const isProgram = command.parent === null
  return page(
    command,
    help,
    own
      .filter(isInShortHelp)
      .map((option) => ({ ...optionRow(option, help), term: sharedTerm(option, own) })),
    isProgram ? commands.map((row) => ({ ...row, heading: COMMANDS_HEADING })) : commands,
    [
      ...(isProgram ? ['All commands: `constellation help --all`. One: `constellation help deploy`'] : []),
      ...connectionLine(options.filter(isForConnection)),
    ],
  )
}

/** Formats `help --all`, which has every command and option. */
export function fullHelp(command: Command, help: Help): string {
  const options = help
    .visibleOptions(command)
    .toSorted((a, b) => Number(isForConnection(a)) - Number(isForConnection(b)))
    .map((option) => optionRow(option, help))
  return page(command, help, options, help.visibleCommands(command).map(commandRow), [])
}

/** Only the first sentence of the description stands before the examples. The details follow the options. */
function page(
  command: Command,
  help: Help,
  options: readonly HelpRow[],
  commands: readonly HelpRow[],
  closing: readonly string[],
): string {
  const wrap = (text: string): string => help.boxWrap(text, help.helpWidth ?? USUAL_WIDTH)
  const purpose = `${summaryOf(command)}.`
  const operands = help
    .visibleArguments(command)
    .map((each) => ({ heading: 'Arguments:', term: each.name(), text: help.argumentDescription(each) }))
  const paragraphs = [
    `Usage: ${help.commandUsage(command)}\n${wrap(purpose)}`,
    ['Examples:', ...examplesOf(command)].join('\n  '),
    ...sections(operands, help),
    ...sections(options, help),
    ...sections(commands, help),
    wrap(command.description().slice(purpose.length).trim()),
    closing.join('\n'),
  ]
  return `${paragraphs.filter((text) => text !== '').join('\n\n')}\n`
}

function sections(rows: readonly HelpRow[], help: Help): readonly string[] {
  const width = Math.max(...rows.map(({ term }) => term.length))
  return [...Map.groupBy(rows, ({ heading }) => heading)].map(([heading, group]) =>
    [heading, ...group.map(({ term, text }) => help.formatItem(term, width, text, help))].join('\n'),
  )
}

function optionRow(option: Option, help: Help): HelpRow {
  return {
    heading: option.helpGroupHeading ?? 'Options:',
    term: option.flags,
    text: help.optionDescription(option),
  }
}

function commandRow(command: Command): HelpRow {
  return {
    heading: command.helpGroup() || COMMANDS_HEADING,
    term: command.name(),
    text: command.summary() || summaryOf(command),
  }
}

/** Returns `--[no-]x` for an option whose negation has no line of its own. */
function sharedTerm(option: Option, all: readonly Option[]): string {
  const negation = all.find((each) => each.negate && each.attributeName() === option.attributeName())
  return negation === undefined || isInShortHelp(negation)
    ? option.flags
    : option.flags.replace('--', '--[no-]')
}

function isForConnection({ helpGroupHeading }: Option): boolean {
  return helpGroupHeading === CONNECTION_GROUP
}

function connectionLine(options: readonly Option[]): readonly string[] {
  if (options.length === 0) return []
  const named = options.slice(0, 2).map(({ long }) => long)
  const more = options.length > named.length ? ' and more' : ''
  return [`${CONNECTION_GROUP} ${named.join(', ')}${more}; see \`constellation help connection\``]
}
