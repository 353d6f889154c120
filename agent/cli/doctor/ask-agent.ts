import { setTimeout as sleep } from 'node:timers/promises'
import { adviceOf } from '../../../runtime/errors.ts'
import { finding, isFinding, ok } from '../../findings/finding.ts'
import type { Examination } from '../../findings/findings.ts'
import { isOutage } from '../../findings/outages.ts'
import type { ApiClient } from '../api-client.ts'
import { record, records } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** A leader that hands over leaves the cluster without one for a moment, which is over within this time. */
const HANDOVER_MS = 500

/** Has the agent examine the cluster, and once more if that has met an election. @throws CliError if no agent answers */
export async function askAgent(client: ApiClient): Promise<Examination> {
  const first = await examine(client)
  if (!first.findings.some(({ code }) => code === 'no-leader')) return first
  await sleep(HANDOVER_MS)
  return examine(client)
}

async function examine(client: ApiClient): Promise<Examination> {
  // An agent that hangs shows here, long before the time for its probes is over.
  const ready = await client.send('/readyz', { timeoutMs: 5000 })
  const stranger = client.notAnAgent()
  if (![200, 503].includes(ready.status)) throw ready.status === 404 ? stranger : client.refusal(ready)
  const answer = await client.send('/api/v1/findings?probe', { timeoutMs: 30_000 })
  if (answer.status !== 200 && client.isForLogin) throw client.refusal(answer)
  if (answer.status !== 200) {
    const isOlder = answer.status === 404
    // Nothing was examined, so a script must not go on as if all were well. An older agent can at least say that it is ready.
    const severity = isOlder && ready.status === 200 ? 'warn' : 'fail'
    const why = isOlder
      ? 'the agent is of an older release, without findings'
      : adviceOf(client.refusal(answer)).problem
    const seen =
      ready.status === 200
        ? why
        : `${why}; it is not ready: ${ready.body.toString().trim().replaceAll('\n', '; ')}`
    const remedy = isOlder
      ? 'Restart it with this release.'
      : answer.status === 403
        ? 'Run this with sudo, or with a token that has operator:read and may read all nodes and services.'
        : 'Try again.'
    const checks = ready.status === 200 ? [ok('ready', 'the agent is ready')] : []
    return {
      node: client.address,
      findings: [finding('not-examined', { node: null, severity, seen, remedy })],
      hidden: [],
      checks,
    }
  }
  const { node, findings, hidden, checks, outages = [], onlyOwnProjects } = record(client.parse(answer.body))
  if (![findings, hidden].every((list) => Array.isArray(list) && list.every(isFinding))) throw stranger
  if (!Array.isArray(outages) || !outages.every(isOutage)) throw stranger
  const summaries = records(checks).map(({ check, status, message }) => ({
    check: String(check),
    status: status === 'ok' || status === 'hint' ? status : 'skip',
    message: String(message),
  }))
  return { node: String(node), findings, hidden, checks: summaries, outages, onlyOwnProjects } as Examination
}

/** Adds what the user of the command can see on the host of the agent. It takes the place of a finding with the same id. */
export async function withCallerView(examination: Examination, { tables, env }: CliIo): Promise<Examination> {
  const own = await tables.examineAsCaller({ ...examination, env })
  const rest = examination.findings.filter(({ id }) => !own.some((each) => each.id === id))
  return { ...examination, findings: [...rest, ...own] }
}

/** Whether a request failed because nothing listens at the address. */
export function isAbsent(error: Error): boolean {
  return ['ECONNREFUSED', 'ENOENT'].includes(Object(error.cause).code)
}
