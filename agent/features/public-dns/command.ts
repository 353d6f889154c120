import type { Command } from 'commander'
import type { Answers, DnsResponse, PlanReport } from '../../../providers/public-dns/keeper/requests.ts'
import {
  type ClientOptions,
  clientCommand,
  connect,
  newCommand,
  printBody,
  record,
} from '../../cli/client-command.ts'
import { CliError } from '../../cli/errors.ts'
import type { CliIo } from '../../cli/io.ts'
import { checkText, exportText, planText, statusText } from './render.ts'

/** Longer than the agent waits for the DNS service, so that its own message arrives. */
const TIMEOUT_MS = 60_000

type Zone = string | undefined

/** `constellation dns`: the records of the cluster in outside zones. */
export function dnsCommand(io: CliIo): Command {
  const status = zoneCommand('status', 'Show the state of each zone. This is the default.').action(
    async (zone: Zone, options: ClientOptions) => {
      await call(io, options, 'GET', '', { zone }, statusText)
    },
  )
  const plan = zoneCommand('plan', 'Read the zones and show what would change. Writes nothing.').action(
    (zone: Zone, options: ClientOptions) => showPlan(io, options, { zone }),
  )
  const apply = zoneCommand(
    'apply',
    'Apply the plan now. This confirms a zone: from then on the cluster keeps it by itself.',
  )
    .option(
      '--plan <id>',
      'only if this still is the plan, and then including the deletions that wait for confirmation',
    )
    .action(async (zone: Zone, options: ClientOptions & { readonly plan?: string }) => {
      await call<PlanReport>(io, options, 'PUT', '/apply', { zone, plan: options.plan }, (report) =>
        planText(report, false),
      )
    })
  const exported = zoneCommand(
    'export',
    'Print the records that the cluster wants, as lines of a zone file. Asks no DNS service.',
  ).action(async (zone: Zone, options: ClientOptions) => {
    await call(io, options, 'GET', '/export', { zone }, exportText)
  })
  return newCommand('dns', 'Keep the names of the cluster in public DNS zones. Any node may be asked.', [
    'constellation dns check',
    'constellation dns plan',
    'constellation dns apply',
  ])
    .addCommand(status, { isDefault: true })
    .addCommand(plan)
    .addCommand(apply)
    .addCommand(adoptCommand(io))
    .addCommand(exported)
    .addCommand(checkCommand(io))
}

function zoneCommand(name: string, description: string): Command {
  return clientCommand(name, description, [
    `constellation dns ${name}`,
    `constellation dns ${name} example.com --json`,
  ])
    .argument('[zone]', 'only this zone')
    .option('--json', 'print the API response as JSON')
}

function adoptCommand(io: CliIo): Command {
  return clientCommand(
    'adopt',
    'Replace the A and AAAA records that somebody else wrote at these names with those of the cluster.',
    ['constellation dns adopt example.com --dry-run', "constellation dns adopt example.com '*.example.com'"],
  )
    .argument('<names...>', 'full names that the cluster asks for')
    .option('--zone <zone>', 'only in this zone')
    .option('--dry-run', 'only show what would change')
    .option('--json', 'print the API response as JSON')
    .action(
      async (
        names: readonly string[],
        options: ClientOptions & { readonly zone?: string; readonly dryRun?: boolean },
      ) => {
        const parameters = { zone: options.zone, names: names.join(',') }
        if (options.dryRun === true) await showPlan(io, options, parameters)
        else
          await call<PlanReport>(io, options, 'PUT', '/adopt', parameters, (report) =>
            planText(report, false),
          )
      },
    )
}

function checkCommand(io: CliIo): Command {
  return zoneCommand(
    'check',
    'Try the token or key, the clock, and the rights to read and to write. Exits with 1 if one fails.',
  )
    .option('--node <node>', 'try from this node (default: the one that is asked, if it has DNS settings)')
    .action(async (zone: Zone, options: ClientOptions & { readonly node?: string }) => {
      const { zones } = await call<Answers['check']>(
        io,
        options,
        'PUT',
        '/check',
        { zone, node: options.node },
        checkText,
      )
      const failed = zones.flatMap(({ zone, steps }) =>
        steps.filter(({ result }) => result === 'failed').map(({ step }) => `${step} (${zone})`),
      )
      if (failed.length > 0) throw new CliError('CLI_FAILED', `failed: ${failed.join(', ')}`)
    })
}

async function showPlan(
  io: CliIo,
  options: ClientOptions,
  parameters: { readonly zone: Zone; readonly names?: string },
): Promise<void> {
  const { zones } = await call<PlanReport>(io, options, 'GET', '/plan', parameters, (report) =>
    planText(report, parameters.names === undefined),
  )
  const failed = zones.filter(({ error }) => error !== null).map(({ zone }) => zone)
  if (failed.length > 0) throw new CliError('CLI_FAILED', `no plan for ${failed.join(', ')}`)
}

/** Asks the agent and prints its report, also one that comes with a refusal. @throws CliError */
async function call<Answer>(
  io: CliIo,
  options: ClientOptions,
  method: 'GET' | 'PUT',
  path: string,
  query: Readonly<Record<string, string | undefined>>,
  text: (report: DnsResponse<Answer>) => readonly string[],
): Promise<DnsResponse<Answer>> {
  const api = await connect(options, io)
  const response = await api.send(`/api/v1/dns${path}`, { method, query, timeoutMs: TIMEOUT_MS })
  const body = response.status === 200 || response.status === 409 ? api.parse(response.body) : null
  if (!Array.isArray(record(body).zones)) throw api.refusal(response)
  const report = body as DnsResponse<Answer>
  if (options.json === true) printBody(io, response.body)
  else io.print(text(report))
  if (response.status !== 200) throw new CliError('CLI_FAILED', 'not everything was applied')
  return report
}
