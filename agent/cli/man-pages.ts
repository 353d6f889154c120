import type { Command } from 'commander'
import { VERSION } from '../version.ts'
import { childrenOf, summaryOf } from './command-tree.ts'
import { examplesOf } from './help/marks.ts'

type Item = readonly [term: string, description: string]

const ENVIRONMENT: readonly Item[] = [
  ['CONSTELLATION_SSH', 'The hosts to reach through ssh, if no option names an agent.'],
  ['CONSTELLATION_CONTEXT', 'The context to use in place of the current one.'],
  ['CONSTELLATION_HTTP_ADDR', 'The agent to ask, if there is no --http-addr.'],
  ['CONSUL_HTTP_ADDR', 'The agent to ask, if neither is given.'],
  ['CONSTELLATION_HTTP_TOKEN_FILE', 'The file with the secret of a token, if there is no --token-file.'],
  ['CONSTELLATION_HTTP_TOKEN', 'The secret itself, if neither is given.'],
  ['CONSTELLATION_CONFIG', 'The configuration file of the agent, if there is no --config.'],
]
const EXIT_CODES: readonly Item[] = [
  ['0', 'Done.'],
  ['1', 'Failed.'],
  ['64', 'The command line is wrong.'],
  ['75', 'Not now; it may work later.'],
  ['78', 'The configuration is wrong.'],
]
/** Characters that roff would take for orders, or replace by prettier ones that a shell does not understand. */
const GLYPHS: Readonly<Record<string, string>> = {
  '\\': '\\e',
  '-': '\\-',
  "'": '\\(aq',
  '"': '\\(dq',
  '`': '\\(ga',
  '~': '\\(ti',
  '^': '\\(ha',
  '…': '...',
}

/** The help of the program and of each command as man(7) source, by file name. The pages have no date, so builds repeat. */
export function manPages(program: Command): ReadonlyMap<string, string> {
  const commands = childrenOf(program)
  const nameOf = (command: Command): string => `${program.name()}-${command.name()}`
  return new Map([
    page(program.name(), program, [
      ...section('COMMANDS', items(commands.map((each) => [`${nameOf(each)}(1)`, `${summaryOf(each)}.`]))),
      ...section('ENVIRONMENT', items(ENVIRONMENT)),
      ...section('EXIT STATUS', items(EXIT_CODES)),
    ]),
    ...commands.map((command) =>
      page(nameOf(command), command, [
        ...section('COMMANDS', childrenOf(command).flatMap(subcommand)),
        ...section('SEE ALSO', [`.BR ${program.name()} (1)`]),
      ]),
    ),
  ])
}

function page(name: string, command: Command, rest: readonly string[]): readonly [string, string] {
  const lines = [
    `.TH ${roff(name.toUpperCase())} 1 "" "constellation ${VERSION}" "Constellation Manual"`,
    // Flags and paths must not be hyphenated.
    '.nr HY 0',
    '.nh',
    '.ds AD l',
    '.ad l',
    ...section('NAME', [roff(`${name} - ${summaryOf(command)}`)]),
    ...section('SYNOPSIS', [`.B ${roff(command.createHelp().commandUsage(command))}`]),
    ...section('DESCRIPTION', [roff(command.description()), ...notes(command)]),
    ...section('OPTIONS', parameters(command)),
    ...section('EXAMPLES', examples(command)),
    ...rest,
  ]
  return [`${name}.1`, `${lines.join('\n')}\n`]
}

function subcommand(command: Command): readonly string[] {
  return [
    `.SS ${roff(command.createHelp().commandUsage(command))}`,
    roff(command.description()),
    ...notes(command),
    ...parameters(command),
    '.PP',
    ...examples(command),
    ...childrenOf(command).flatMap(subcommand),
  ]
}

function parameters(command: Command): readonly string[] {
  const help = command.createHelp()
  return items([
    ...help.visibleArguments(command).map((each): Item => [each.name(), help.argumentDescription(each)]),
    ...help.visibleOptions(command).map((each): Item => [each.flags, help.optionDescription(each)]),
  ])
}

/** What the help says behind the options. Commander tells that only by printing it. */
function notes(command: Command): readonly string[] {
  const output = { ...command.configureOutput() }
  const written: string[] = []
  command.configureOutput({ writeOut: (text) => written.push(text) }).outputHelp()
  command.configureOutput(output)
  const paragraphs = written.slice(1).flatMap((text) => text.trim().split('\n\n'))
  return paragraphs.flatMap((text) => ['.PP', ...(/^ /m.test(text) ? verbatim(text) : [roff(text)])])
}

function examples(command: Command): readonly string[] {
  return verbatim(examplesOf(command).join('\n'))
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [`.SH ${title}`, ...lines]
}

function items(list: readonly Item[]): readonly string[] {
  return list.flatMap(([term, description]) => ['.TP', `.B ${roff(term)}`, roff(description)])
}

function verbatim(text: string): readonly string[] {
  return ['.nf', roff(text), '.fi']
}

function roff(text: string): string {
  const unicode = (character: string): string =>
    `\\[u${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}]`
  return text
    .replace(/[-\\'"`~^]|[^\n -~]/gu, (character) => GLYPHS[character] ?? unicode(character))
    .replace(/^\./gm, '\\&.')
}
