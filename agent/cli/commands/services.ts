import type { Command } from 'commander'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  printBody,
  record,
  records,
} from '../client-command.ts'
import { didYouMean } from '../command-tree.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { deregisterCommand, registerCommand } from '../services/register.ts'
import { cell, renderTable } from '../table.ts'

const ONE_SERVICE = 'only this service, with what is wrong with each instance'

/** `constellation services`: shows what runs where, and registers services. */
export function servicesCommand(io: CliIo): Command {
  const command = clientCommand(
    'services',
    'List the services of the cluster with every instance, healthy or not. Register and deregister services of one node.',
    [
      'constellation services',
      'constellation services web',
      "constellation services list --json | jq '.[].name'",
      'constellation services register --name web --port 8080 --check-http http://127.0.0.1:8080/',
      'constellation services deregister web',
    ],
  )
    .argument('[service]', ONE_SERVICE)
    .option('--json', 'print the API response as JSON')
    // Options after a subcommand belong to that subcommand.
    .enablePositionalOptions()
  return command
    .action((name: string | undefined) => list(io, command, name))
    .addCommand(listCommand(io))
    .addCommand(registerCommand(io))
    .addCommand(deregisterCommand(io))
}

function listCommand(io: CliIo): Command {
  const command = clientCommand('list', 'List the services of the cluster. This is the default.', [
    'constellation services list',
    "constellation services list --json | jq '.[].name'",
  ])
    .argument('[service]', ONE_SERVICE)
    .option('--json', 'print the API response as JSON')
  return command.action((name: string | undefined) => list(io, command, name))
}

async function list(io: CliIo, command: Command, name: string | undefined): Promise<void> {
  const options: ClientOptions = command.optsWithGlobals()
  const api = await connect(options, io)
  const body = await api.expect('/api/v1/services')
  if (name !== undefined) {
    const service = findService(records(api.parse(body)), name, command)
    return options.json === true ? io.writeJson(service) : io.print(instanceTable(service))
  }
  if (options.json === true) return printBody(io, body)
  const rows = records(api.parse(body)).flatMap(serviceRows)
  io.print(renderTable(['SERVICE', 'NODE', 'ID', 'ADDRESS', 'STATUS', 'TAGS'], rows, 'no services'))
}

function findService(services: readonly AnswerFields[], name: string, command: Command): AnswerFields {
  const service = services.find((each) => each.name === name)
  if (service !== undefined) return service
  const hint = didYouMean(
    command,
    name,
    services.map((each) => String(each.name)),
  )
  throw new CliError(
    'CLI_FAILED',
    `there is no service '${name}'${hint || '; `constellation services` lists all'}`,
  )
}

function instanceTable(service: AnswerFields): readonly string[] {
  const rows = records(service.instances).map(({ node, id, address, port, status, tags, problem }) =>
    [node, id, addressOf(address, port), status, [tags].flat().join(','), problem].map(cell),
  )
  return renderTable(['NODE', 'ID', 'ADDRESS', 'STATUS', 'TAGS', 'PROBLEM'], rows, 'no instances')
}

function serviceRows(service: AnswerFields): string[][] {
  const tags = Array.isArray(service.tags) ? service.tags.join(',') : ''
  const instances = records(service.instances)
  // A known service without instances gets a line too.
  return (instances.length === 0 ? [record(null)] : instances).map((instance) => {
    const address = addressOf(instance.address, instance.port)
    return [service.name, instance.node, instance.id, address, instance.status, tags].map(cell)
  })
}

function addressOf(address: unknown, port: unknown): string {
  if (typeof address !== 'string' || address === '') return ''
  const host = address.includes(':') ? `[${address}]` : address
  return typeof port === 'number' && port > 0 ? `${host}:${port}` : address
}
