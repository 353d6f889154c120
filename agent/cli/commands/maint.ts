import type { Command } from 'commander'
import { NODE_MAINTENANCE, SERVICE_MAINTENANCE } from '../../../discovery/health/maintenance.ts'
import { encodeKey } from '../api-client.ts'
import { nonEmpty } from '../argument-values.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  printAnswer,
  records,
} from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'

const FILTER = `CheckID == "${NODE_MAINTENANCE}" or CheckID matches "^${SERVICE_MAINTENANCE}"`

interface MaintOptions extends ClientOptions {
  readonly service?: string
  readonly reason?: string
}

/** `constellation maint`: takes a node or a service out of all answers, or puts it back. */
export function maintCommand(io: CliIo): Command {
  const command = clientCommand(
    'maint',
    'List what is in maintenance, and enable or disable maintenance of a node or one of its services. What is in maintenance is left out of DNS, ' +
      'of the document for Traefik and of healthy answers until it is disabled, over restarts. Nothing is stopped.',
    [
      'constellation maint                                          # what is in maintenance, on all nodes',
      "constellation maint enable --reason 'new disk'               # the node of the agent that is asked",
      'constellation maint enable --service web --reason migration',
      'constellation maint disable --service web',
    ],
  )
    .option('--json', 'print the API response as JSON: the checks that say so')
    .enablePositionalOptions()
  return command
    .action(() => list(io, command.opts()))
    .addCommand(switchCommand(io, 'enable'))
    .addCommand(switchCommand(io, 'disable'))
}

function list(io: CliIo, options: ClientOptions): Promise<void> {
  return printAnswer(
    io,
    options,
    { path: '/v1/health/state/critical', query: { filter: FILTER } },
    (checks) =>
      renderTable(['NODE', 'SERVICE', 'REASON'], records(checks).map(row), 'nothing is in maintenance'),
  )
}

function row({ Node, ServiceID, Notes }: AnswerFields): string[] {
  return [cell(Node), ServiceID === '' ? '(all)' : cell(ServiceID), cell(Notes)]
}

function switchCommand(io: CliIo, verb: 'enable' | 'disable'): Command {
  const enable = verb === 'enable'
  const command = clientCommand(
    verb,
    enable
      ? 'Put the node of the agent, with all its services, or one service into maintenance. Repeat it to change the reason.'
      : 'End the maintenance. What is not in maintenance stays as it is.',
    enable
      ? ["constellation maint enable --reason 'new disk'", 'constellation maint enable --service web']
      : ['constellation maint disable', 'constellation maint disable --service web'],
  )
    .option('--service <service-id>', 'only this service, by its id', nonEmpty)
    .option('--json', 'print what was done as JSON')
  if (enable) command.option('--reason <text>', 'reason for the maintenance')
  return command.action(async () => {
    const options = command.optsWithGlobals() as MaintOptions
    const { service, reason } = options
    const path = service === undefined ? 'maintenance' : `service/maintenance/${encodeKey(service)}`
    const api = await connect(options, io)
    await api.expect(`/v1/agent/${path}`, { method: 'PUT', query: { enable: String(enable), reason } })
    if (options.json === true) {
      io.writeJson({ maintenance: enable, service: service ?? null })
    } else {
      // A service that has its own maintenance stays in it when that of the node ends.
      const node = enable ? 'the node and all its services' : 'the node'
      const what = service === undefined ? node : `the service ${service}`
      io.print(`maintenance ${verb}d: ${what}`)
    }
  })
}
