import { type Command, Option } from 'commander'
import type { EngineJson } from '../../http/api/engine.ts'
import type { Migrated } from '../../http/collaborators.ts'
import { type ClientOptions, clientCommand, newCommand, printAnswer } from '../client-command.ts'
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
    .action((options: ClientOptions) => printAnswer(io, options, '/api/v1/engine', engineText))
  const migrate = clientCommand(
    'migrate',
    'Migrate the running cluster to the other consensus backend, with its keys, sessions and indexes. Writes pause for some seconds.',
    ['constellation engine migrate --to etcd --dry-run', 'constellation engine migrate --to raft'],
  )
    .addOption(new Option('--to <engine>', 'where to').choices(['etcd', 'raft']).makeOptionMandatory())
    .option('--dry-run', 'only check that every node could move')
    .option('--json', 'print the API response as JSON')
    .action((options: MigrateOptions) => move(io, options))
  return newCommand('engine', 'Show or change the consensus backend: the built-in Raft or etcd.', [
    'constellation engine status',
    'constellation engine migrate --to etcd',
  ])
    .addCommand(status)
    .addCommand(migrate)
}

function engineText({ engine, problem, endpoints }: EngineJson): readonly string[] {
  const rows = endpoints.map(({ url, version, bytes, problem, isFull }) =>
    [
      url,
      version,
      bytes === 0 ? null : `${(bytes / 2 ** 20).toFixed(1)} MiB`,
      problem ?? (isFull ? 'full' : 'ok'),
    ].map(cell),
  )
  return paragraphs([
    [`engine: ${engine}`, ...(problem === null ? [] : [`problem: ${problem}`])],
    rows.length === 0 ? [] : renderTable(['ENDPOINT', 'VERSION', 'SIZE', 'STATE'], rows, ''),
  ])
}

function move(io: CliIo, options: MigrateOptions): Promise<void> {
  const query = { to: options.to, 'dry-run': options.dryRun }
  const request = { method: 'PUT', path: '/api/v1/engine', query, timeoutMs: MIGRATE_TIMEOUT_MS } as const
  return printAnswer(io, options, request, (answer: Migrated) => movedText(options.to, answer))
}

function movedText(to: string, { outcome, pauseMs, absent }: Migrated): readonly string[] {
  const sentences = {
    already: `the consensus backend is already ${to}`,
    possible: `the cluster can move to ${to}; nothing was changed`,
    moved: `moved to ${to}; writes paused for ${(pauseMs / 1000).toFixed(1)} s`,
  }
  if (absent.length === 0) return [sentences[outcome]]
  return [sentences[outcome], `down and not checked: ${absent.join(', ')}; they follow when they return`]
}
