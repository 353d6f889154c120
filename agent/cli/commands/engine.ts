import { Command, Option } from 'commander'
import type { EngineJson } from '../../http/api/engine.ts'
import type { Migrated } from '../../http/collaborators.ts'
import { type ClientOptions, clientCommand, connect, examplesText, printBody } from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell, paragraphs, renderTable } from '../table.ts'

const MIGRATE_TIMEOUT_MS = 60_000

type MigrateOptions = ClientOptions & { readonly to: string; readonly dryRun?: boolean }

/** `constellation engine`: where the cluster makes its decisions. */
export function engineCommand(io: CliIo): Command {
  const status = clientCommand(
    'status',
    'Show the consensus backend, and the endpoints of etcd as this node sees them.',
    ['constellation engine status'],
  )
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions) => showEngine(io, options))
  const migrate = clientCommand(
    'migrate',
    'Migrate the running cluster to the other consensus backend, with its keys, sessions and indexes. Writes pause for some seconds.',
    ['constellation engine migrate --to etcd --dry-run', 'constellation engine migrate --to raft'],
  )
    .addOption(new Option('--to <engine>', 'where to').choices(['etcd', 'raft']).makeOptionMandatory())
    .option('--dry-run', 'only check that every node could move')
    .option('--json', 'print the API response as JSON')
    .action((options: MigrateOptions) => move(io, options))
  return new Command('engine')
    .description('Show or change the consensus backend: the built-in Raft or etcd.')
    .addCommand(status)
    .addCommand(migrate)
    .addHelpText(
      'after',
      examplesText(['constellation engine status', 'constellation engine migrate --to etcd']),
    )
}

async function showEngine(io: CliIo, options: ClientOptions): Promise<void> {
  const api = await connect(options, io)
  const body = await api.expect('/api/v1/engine')
  if (options.json === true) return printBody(io, body)
  const { engine, problem, endpoints } = api.parse(body) as EngineJson
  const rows = endpoints.map(({ url, version, bytes, problem, isFull }) =>
    [
      url,
      version,
      bytes === 0 ? null : `${(bytes / 2 ** 20).toFixed(1)} MiB`,
      problem ?? (isFull ? 'full' : 'ok'),
    ].map(cell),
  )
  io.print(
    paragraphs([
      [`engine: ${engine}`, ...(problem === null ? [] : [`problem: ${problem}`])],
      rows.length === 0 ? [] : renderTable(['ENDPOINT', 'VERSION', 'SIZE', 'STATE'], rows, ''),
    ]),
  )
}

async function move(io: CliIo, options: MigrateOptions): Promise<void> {
  const { to, dryRun } = options
  const api = await connect(options, io)
  const path = `/api/v1/engine?to=${to}${dryRun === true ? '&dry-run' : ''}`
  const body = await api.expect(path, { method: 'PUT', timeoutMs: MIGRATE_TIMEOUT_MS })
  if (options.json === true) return printBody(io, body)
  const { outcome, pauseMs, absent } = api.parse(body) as Migrated
  const sentences = {
    already: `the consensus backend is already ${to}`,
    possible: `the cluster can move to ${to}; nothing was changed`,
    moved: `moved to ${to}; writes paused for ${(pauseMs / 1000).toFixed(1)} s`,
  }
  io.print(sentences[outcome])
  if (absent.length > 0) io.print(`down and not checked: ${absent.join(', ')}; they follow when they return`)
}
