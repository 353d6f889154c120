import type { Command } from 'commander'
import { type ClientOptions, clientCommand, printAnswer } from '../../cli/client-command.ts'
import type { CliIo } from '../../cli/io.ts'
import { cell, paragraphs, renderTable } from '../../cli/table.ts'
import type { ServiceRoles } from './report.ts'

const PATH = '/api/v1/roles'
/** Longer than the agent waits for a copy. */
const TIMEOUT_MS = 15_000

/** `constellation roles`: who is primary, and what the agents would do next to form a set. */
export function rolesCommand(io: CliIo): Command {
  return clientCommand(
    'roles',
    'Show which copy of each database is the primary, and the next steps for a service with the label constellation.replicate.',
    ['constellation roles', 'constellation roles db --json', 'constellation roles db --forget'],
  )
    .argument('[service]', 'only this service')
    .option(
      '--forget',
      'forget that the service has a set, whose data is lost for good, so that fresh copies form a new one',
    )
    .option('--json', 'print the API response as JSON')
    .action(
      (service: string | undefined, options: ClientOptions & { forget?: boolean }, command: Command) => {
        const request = { path: PATH, query: { service }, timeoutMs: TIMEOUT_MS }
        if (options.forget !== true) return printAnswer(io, options, request, rolesText)
        if (service === undefined) command.error('--forget needs the name of a service')
        return printAnswer(
          io,
          options,
          { ...request, method: 'DELETE' },
          () => `forgot the set of ${cell(service)}`,
        )
      },
    )
}

/** The answer of the route as a table, with a paragraph for each set. */
export function rolesText(services: readonly ServiceRoles[]): readonly string[] {
  const rows = services.flatMap(({ service, copies }) =>
    copies.map(({ node, address, role, output }) => [service, node, address, role, output].map(cell)),
  )
  const none = 'no service has a role; give a database the label constellation.role'
  return paragraphs([
    renderTable(['SERVICE', 'NODE', 'ADDRESS', 'ROLE', 'CHECK'], rows, none),
    ...services.map(planText),
  ])
}

function planText({ service, replication }: ServiceRoles): readonly string[] {
  if (replication === null) return []
  const { stage, dryRun, holder, steps, waitingFor, problems } = replication
  const lines = [
    ...(waitingFor === null ? [] : [`waiting for ${waitingFor}`]),
    ...steps.map((step, at) => `${at + 1}. ${step}`),
    ...problems.map(({ copy, text }) => `problem: ${copy === null ? '' : `${copy}: `}${text}`),
  ]
  const who = dryRun ? 'dry run, nothing is changed' : `${holder ?? 'no node'} holds the lease`
  return [
    cell(`the set of ${service} is ${stage}; ${who}`),
    ...(lines.length === 0 ? ['nothing to do'] : lines).map((line) => `  ${cell(line)}`),
  ]
}
