import type { Command } from 'commander'
import { clientCommand } from '../../agent/cli/client-command.ts'
import { childrenOf, summaryOf } from '../../agent/cli/command-tree.ts'
import { codeList, table, withBlocks } from './tables.ts'

/** Flags that the page explains for all commands. */
const COMMON = new Set(['--help', ...clientCommand('', '', []).options.map(({ long }) => long)])

/** The page with an up-to-date table for each group of commands that the help has. */
export function withCommands(text: string, program: Command): string {
  const groups = Map.groupBy(childrenOf(program), (command) => command.helpGroup().replace(/:$/, ''))
  const tables = [...groups].map(([group, commands]) => {
    const rows = commands.flatMap((command) => rowsOf(command, []))
    return `${group === '' ? '' : `\n### ${group}\n\n`}${table(['Command', 'What it does', 'Flags'], rows)}`
  })
  return withBlocks(text, 'commands', () => tables.join('\n'))
}

function rowsOf(command: Command, parents: readonly string[]): readonly (readonly string[])[] {
  const path = [...parents, command.name()]
  const parameters = command.registeredArguments.map((each) => {
    const name = `${each.name()}${each.variadic ? '...' : ''}`
    return each.required ? `<${name}>` : `[${name}]`
  })
  const flags = command
    .createHelp()
    .visibleOptions(command)
    .filter(({ long }) => !COMMON.has(long))
    .map(({ long, flags }) => long ?? flags)
  return [
    [codeList([[...path, ...parameters].join(' ')]), summaryOf(command), codeList(flags)],
    ...childrenOf(command).flatMap((child) => rowsOf(child, path)),
  ]
}
