import { type Command, Option } from 'commander'
import { formatGoDuration } from '../../../runtime/duration.ts'
import { duration, nonEmpty, repeated } from '../argument-values.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  newCommand,
  printAnswer,
  printBody,
  record,
  records,
} from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'

const NANOSECONDS_PER_MS = 1e6
const HEADERS = ['ID', 'NAME', 'NODE', 'TTL', 'BEHAVIOR', 'LOCK DELAY', 'CHECKS']

/** `constellation session`: the sessions that hold locks. */
export function sessionCommand(io: CliIo): Command {
  return newCommand(
    'session',
    'Create, renew and end sessions. A session holds locks, which are released when it ends.',
    [
      'constellation session list',
      'id=$(constellation session create --name deploy --ttl 30s)',
      'constellation session renew $id',
    ],
  )
    .addCommand(listCommand(io))
    .addCommand(createCommand(io))
    .addCommand(renewCommand(io))
    .addCommand(destroyCommand(io))
    .addCommand(infoCommand(io))
}

function listCommand(io: CliIo): Command {
  return clientCommand('list', 'List the sessions of the cluster, or of one node.', [
    'constellation session list',
    "constellation session list --json --node n1 | jq -r '.[].ID'",
  ])
    .option('--node <node>', 'only the sessions of this node', nonEmpty)
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions & { node?: string }) => {
      const path = options.node === undefined ? 'list' : `node/${encodeURIComponent(options.node)}`
      return printAnswer(io, options, `/v1/session/${path}`, sessionTable)
    })
}

interface CreateOptions extends ClientOptions {
  readonly name?: string
  readonly node?: string
  readonly ttl?: number
  readonly lockDelay?: number
  readonly behavior?: string
  readonly check?: readonly string[]
  readonly checks: boolean
}

function createCommand(io: CliIo): Command {
  return clientCommand('create', 'Create a session and print its id.', [
    'constellation session create --name deploy --ttl 30s',
    'constellation session create --behavior delete --lock-delay 0s --no-checks --ttl 15s',
    'constellation session create --check serfHealth --check service:web',
  ])
    .option('--name <text>', 'name to show in lists', nonEmpty)
    .option('--node <node>', 'node of the session (default: the node of this agent)', nonEmpty)
    .option('--ttl <duration>', 'the session ends if it is not renewed for this long (default: never)', ttl)
    .option(
      '--lock-delay <duration>',
      'how long its keys cannot be locked after it was lost (default: 15s)',
      lockDelay,
    )
    .addOption(
      new Option('--behavior <what>', 'what happens to its keys at the end (default: release)').choices([
        'release',
        'delete',
      ]),
    )
    .option(
      '--check <id>',
      'check of the node that must not be critical (default: serfHealth, the node itself); may be repeated',
      repeated,
    )
    .option('--no-checks', 'no check ends the session, not even the failure of its node')
    .option('--json', 'print the API response as JSON')
    .action(async (options: CreateOptions) => {
      if (!options.checks && options.check !== undefined) {
        throw new CliError('CLI_USAGE', '--check and --no-checks exclude each other')
      }
      const request = { method: 'PUT', path: '/v1/session/create', json: createBody(options) } as const
      await printAnswer(io, options, request, (created) => cell(record(created).ID))
    })
}

const ttl = duration('1s', '24h')
const lockDelay = duration('0s', '60s')

function createBody(options: CreateOptions): AnswerFields {
  return {
    Name: options.name,
    Node: options.node,
    TTL: options.ttl === undefined ? undefined : formatGoDuration(options.ttl),
    LockDelay: options.lockDelay === undefined ? undefined : formatGoDuration(options.lockDelay),
    Behavior: options.behavior,
    Checks: options.checks ? options.check : [],
  }
}

function renewCommand(io: CliIo): Command {
  return clientCommand('renew', 'Renew a session, so that its TTL starts again.', [
    'constellation session renew 5afd5d9f-7eac-4577-8801-3913de5b7a48',
  ])
    .argument('<id>', 'id of the session', nonEmpty)
    .option('--json', 'print the API response as JSON')
    .action(async (id: string, options: ClientOptions) => {
      const api = await connect(options, io)
      const response = await api.send(`/v1/session/renew/${encodeURIComponent(id)}`, { method: 'PUT' })
      if (response.status === 404) throw noSuchSession(id)
      if (response.status !== 200) throw api.refusal(response)
      if (options.json === true) return printBody(io, response.body)
      const [session] = records(api.parse(response.body))
      io.print(`renewed: ${id}, TTL ${cell(session?.TTL)}`)
    })
}

function destroyCommand(io: CliIo): Command {
  return clientCommand(
    'destroy',
    'End a session. Its keys are released, or deleted if it was created with --behavior delete.',
    ['constellation session destroy 5afd5d9f-7eac-4577-8801-3913de5b7a48'],
  )
    .argument('<id>', 'id of the session; it is no error if the session no longer exists', nonEmpty)
    .option('--json', 'print the API response as JSON')
    .action(async (id: string, options: ClientOptions) => {
      const api = await connect(options, io)
      const body = await api.expect(`/v1/session/destroy/${encodeURIComponent(id)}`, { method: 'PUT' })
      if (options.json === true) return printBody(io, body)
      io.print(`destroyed: ${id}`)
    })
}

function infoCommand(io: CliIo): Command {
  return clientCommand('info', 'Show one session.', [
    'constellation session info 5afd5d9f-7eac-4577-8801-3913de5b7a48',
    'constellation session info --json 5afd5d9f-7eac-4577-8801-3913de5b7a48',
  ])
    .argument('<id>', 'id of the session', nonEmpty)
    .option('--json', 'print the API response as JSON: an array of one')
    .action(async (id: string, options: ClientOptions) => {
      const api = await connect(options, io)
      const body = await api.expect(`/v1/session/info/${encodeURIComponent(id)}`)
      const sessions = records(api.parse(body))
      if (sessions.length === 0) throw noSuchSession(id)
      if (options.json === true) return printBody(io, body)
      io.print(sessionTable(sessions))
    })
}

function sessionTable(sessions: unknown): readonly string[] {
  return renderTable(HEADERS, records(sessions).map(sessionRow), 'no sessions')
}

function sessionRow(session: AnswerFields): string[] {
  return [
    session.ID,
    session.Name,
    session.Node,
    session.TTL,
    session.Behavior,
    delayText(session.LockDelay),
    checksText(session),
  ].map(cell)
}

/** A delay as text. The API gives nanoseconds. */
function delayText(value: unknown): unknown {
  return typeof value === 'number' ? formatGoDuration(value / NANOSECONDS_PER_MS) : value
}

function checksText({ NodeChecks, ServiceChecks }: AnswerFields): string {
  const nodeChecks = Array.isArray(NodeChecks) ? NodeChecks.map(cell) : []
  return [...nodeChecks, ...records(ServiceChecks).map(({ ID }) => cell(ID))].join(',')
}

function noSuchSession(id: string): CliError {
  return new CliError('CLI_FAILED', `no such session: ${id}; it may have ended`)
}
