import type { Command } from 'commander'
import type { CopyReach, PortReach, ReachReport } from '../../../../providers/reach/report.ts'
import { type ClientOptions, clientCommand, printAnswer } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { cell, paragraphs, renderTable } from '../../../cli/table.ts'

/** `constellation reach`: how this node gets to each copy, and where the names below `any` lead. */
export function reachCommand(io: CliIo): Command {
  return clientCommand(
    'reach',
    'Show how this node reaches each port of each copy: directly, through a tunnel or not at all, and why. Also show the addresses of services with constellation.any.',
    [
      'constellation reach',
      'constellation reach db',
      "constellation reach db --json | jq -r '.services[0].names[0].address'",
    ],
  )
    .argument('[service]', 'only this service, with the connections and the breaker of each copy')
    .option('--json', 'print the API response as JSON')
    .action((service: string | undefined, options: ClientOptions) =>
      printAnswer(io, options, { path: '/api/v1/reach', query: { service } }, (report: ReachReport) => {
        if (service === undefined || report.services.length > 0)
          return reachText(report, service !== undefined)
        throw new CliError(
          'CLI_FAILED',
          `there is no service "${service}"; \`constellation services\` lists all`,
        )
      }),
    )
}

/** The tables of a report. Unless it `isOfOne` service, the last one has only the copies with something to tell. */
export function reachText({ services }: ReachReport, isOfOne: boolean): readonly string[] {
  if (services.length === 0) return ['there is no service']
  const copies = services.flatMap(({ name, copies }) =>
    copies.map((copy) => ({ name, copy, place: placeOf(copy, copies) })),
  )
  const ports = copies.flatMap(({ name, copy, place }) =>
    copy.ports.map((port) => [name, place, ...portCells(port)].map(cell)),
  )
  const names = services
    .flatMap((service) => service.names)
    .map(({ name, address, port, copies, connections, problem }) =>
      [name, address === null ? null : `${address}:${port}`, copies, connections, problem].map(cell),
    )
  const uses = copies.flatMap(({ name, copy: { any }, place }) => {
    const note = any?.problem ?? any?.failure ?? null
    if (any === null || (note === null && !isOfOne)) return []
    return [[name, place, any.tags.join(','), any.connections, any.breaker, note].map(cell)]
  })
  const table = (headers: readonly string[], rows: readonly (readonly string[])[]) =>
    rows.length === 0 ? [] : renderTable(headers, rows, '')
  return paragraphs([
    table(['SERVICE', 'NODE', 'PORT', 'WAY', 'ADDRESS', 'WHY'], ports),
    table(['NAME', 'ADDRESS', 'COPIES', 'CONNECTIONS', 'PROBLEM'], names),
    table(['SERVICE', 'NODE', 'TAGS', 'CONNECTIONS', 'BREAKER', 'PROBLEM'], uses),
  ])
}

/** The id matters only where a node has several copies. */
function placeOf({ node, id }: CopyReach, all: readonly CopyReach[]): string {
  return all.some((other) => other.node === node && other.id !== id) ? `${node} (${id})` : node
}

function portCells({
  port,
  protocol,
  way,
  address,
  via,
  why,
  problem,
}: PortReach): readonly (string | null)[] {
  return [
    port === 0 ? null : `${port}/${protocol}`,
    via === null ? way : `${way} via ${via}`,
    address,
    problem ?? why,
  ]
}
