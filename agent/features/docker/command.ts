import type { Command } from 'commander'
import { type ClientOptions, clientCommand, printAnswer, record, records } from '../../cli/client-command.ts'
import type { CliIo } from '../../cli/io.ts'
import { cell, renderTable } from '../../cli/table.ts'

/** `constellation docker`: the containers of a host, and what they are in the catalog. */
export function dockerCommand(io: CliIo): Command {
  return clientCommand(
    'docker',
    "List the containers of the agent's host, with their instances or the reason why there is none, and problems of labels and ports.",
    ['constellation docker', "constellation docker --json | jq '.containers[].problems'"],
  )
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions) => printAnswer(io, options, '/api/v1/docker', reportText))
}

function reportText(answer: unknown): readonly string[] {
  const { engine, containers } = record(answer)
  const { connected, error, address } = record(engine)
  const rows = records(containers).flatMap(containerRows)
  const table = renderTable(['CONTAINER', 'STATE', 'INSTANCE', 'STATUS', 'NOTES'], rows, 'no containers')
  if (connected === true) return table
  const why = typeof error === 'string' ? error : `the Docker engine at ${cell(address)} has not answered yet`
  return [`not connected: ${why}`, ...table]
}

function containerRows(container: Readonly<Record<string, unknown>>): string[][] {
  const { name, state, health, instance, status, reason } = container
  const problems = records(container.problems).map(({ message }) => cell(message))
  const { note } = record(container.runOnce)
  const failing = status === 'critical' ? container.output : null
  const why = typeof note === 'string' ? note : instance === null ? reason : failing
  const notes = typeof why !== 'string' ? problems : [...new Set([cell(why), ...problems])]
  const stateAndHealth = typeof health === 'string' ? `${cell(state)} (${health})` : cell(state)
  const [first = '', ...rest] = notes
  return [
    [cell(name), stateAndHealth, cell(instance), cell(status), first],
    ...rest.map((note) => ['', '', '', '', note]),
  ]
}
