import type { Command } from 'commander'
import type { SettingRow } from '../../cluster/settings/rows.ts'
import { spoken, valueText } from '../../cluster/settings/value-text.ts'
import { nonEmpty } from '../argument-values.ts'
import { type ClientOptions, clientCommand, connect, newCommand } from '../client-command.ts'
import { loadWithoutAgent } from '../config-options.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'

const EXAMPLES = [
  'constellation config show --changed',
  'constellation config show --config /etc/constellation/constellation.yaml',
]

/** `constellation config`: the configuration of one node. */
export function configCommand(io: CliIo): Command {
  const show = clientCommand(
    'show',
    'Print every setting of the agent, and where its value comes from.',
    EXAMPLES,
  )
    .option('--config <file>', 'ask no agent: print what one would start with, given this file')
    .option('--changed', 'leave out the defaults')
    .option('--json', 'print JSON')
    .action(async (options: ClientOptions & { config?: string; changed?: boolean }) => {
      const all = await (options.config === undefined
        ? rowsOfAgent(options, io)
        : rowsOfFile(options.config, io))
      const rows = all.filter((row) => !options.changed || row.from !== 'default' || 'untilRestart' in row)
      if (options.json === true) return io.writeJson(rows)
      const cells = rows.map((row) => [
        row.name,
        row.where ?? row.from,
        cell(valueText(row.value)) + remarks(row),
      ])
      io.print(renderTable(['SETTING', 'FROM', 'VALUE'], cells, 'every setting has its default'))
    })
  return newCommand('config', 'Show and change the configuration of this node.', EXAMPLES)
    .addCommand(show)
    .addCommand(mergeCommand(io))
}

function mergeCommand(io: CliIo): Command {
  return newCommand(
    'merge',
    'Write settings into the configuration file, if it is valid with them. Comments and other settings stay. It does not reload the agent.',
    ['constellation config merge more.yaml', "echo 'log: { level: debug }' | constellation config merge -"],
  )
    .argument(
      '<file>',
      'YAML or JSON in the form of the configuration, where null removes a setting; - for standard input',
    )
    .option(
      '--config <file>',
      'file to change (env CONSTELLATION_CONFIG, default: /etc/constellation/constellation.yaml)',
      nonEmpty,
    )
    .option('--dry-run', 'check, and print what would change')
    .option('--json', 'print JSON')
    .action(async (source: string, options: { config?: string; dryRun?: boolean; json?: boolean }) => {
      const { mergeIntoFile } = await import('../config-merge.ts')
      const changed = await mergeIntoFile(source, options, io)
      if (options.json === true) io.writeJson({ changed })
      else if (changed.length === 0) io.print('nothing to change')
      else io.print(`${options.dryRun === true ? 'would change' : 'changed'}: ${changed.join(', ')}`)
    })
}

async function rowsOfAgent(options: ClientOptions, io: CliIo): Promise<readonly SettingRow[]> {
  const api = await connect(options, io)
  return (await api.expectJson('/api/v1/config')) as SettingRow[]
}

async function rowsOfFile(file: string, io: CliIo): Promise<readonly SettingRow[]> {
  const { settingRows } = await import('../../cluster/settings/rows.ts')
  const { own, record } = await loadWithoutAgent({}, file, io)
  return settingRows(own, record)
}

function remarks({ overrides, untilRestart }: SettingRow): string {
  const overridden =
    overrides === undefined ? '' : `  (overrides ${spoken(overrides.value)} of ${overrides.where})`
  return overridden + (untilRestart === undefined ? '' : `  (${spoken(untilRestart)} until a restart)`)
}
