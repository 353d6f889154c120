import { isFinding } from '../../findings/finding.ts'
import type { Examination } from '../../findings/findings.ts'
import type { ApiClient } from '../api-client.ts'
import { record, records } from '../client-command.ts'
import { CliError } from '../errors.ts'

/** Has the agent examine the cluster. @throws CliError if it does not */
export async function askAgent(client: ApiClient): Promise<Examination> {
  const { node, findings, hidden, checks } = record(
    client.parse(await client.expect('/api/v1/findings?probe', { timeoutMs: 30_000 })),
  )
  if (![findings, hidden].every((list) => Array.isArray(list) && list.every(isFinding)))
    throw new CliError('CLI_FAILED', `what answers at ${client.address} is no Constellation agent`)
  const summaries = records(checks).map(({ check, status, message }) => ({
    check: String(check),
    status: status === 'ok' ? 'ok' : 'skip',
    message: String(message),
  }))
  return { node: String(node), findings, hidden, checks: summaries } as Examination
}
