import { setTimeout as sleep } from 'node:timers/promises'
import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { confirmByName } from '../../../cli/setup/dialogue.ts'
import type { Consequence } from '../../../contract/consequence.ts'
import { untilSignal } from '../../../process/signals.ts'
import type { DrillPlan, DrillReport, DrillState } from './answers.ts'
import { planLines, reportLines, verdictOf } from './text.ts'
import { POLL_MS, SILENCE_MS } from './timing.ts'

const PATH = '/api/v1/drill'

/** The flags of `constellation drill`. */
export interface DrillOptions extends ClientOptions {
  /** Milliseconds. */
  readonly for: number
  readonly yes?: boolean
}

/** Shows the plan, asks, follows the drill and prints its report. @throws CliError if it is refused, or its agent is lost */
export async function runDrill(node: string, options: DrillOptions, io: CliIo): Promise<void> {
  const api = await connect(options, io)
  const seconds = Math.round(options.for / 1000)
  const order = { query: { node, seconds: String(seconds) }, timeoutMs: 30_000 }
  const plan = (await api.expectJson(PATH, order)) as DrillPlan
  if (plan.obstacles.length > 0)
    throw new CliError('CLI_FAILED', `${plan.node} cannot be drilled now: ${plan.obstacles.join('; ')}`)
  const forecast = await forecastOf(api, plan.node)
  const lines = planLines(plan, forecast, seconds)
  if (options.yes === true) io.note(lines)
  else await confirmByName(io, plan.node, lines)

  await untilSignal(async ({ signal }) => {
    const { id } = (await api.expectJson(PATH, { ...order, method: 'PUT' })) as DrillState
    const report = await follow(api, id, signal, io)
    const verdict = verdictOf(report, forecast)
    io.exitCode = verdict === 'passed' ? 0 : 1
    if (options.json === true)
      io.writeJson({ node: plan.node, from: plan.from, address: plan.address, verdict, ...report, forecast })
    else io.print(reportLines(plan.node, report, forecast))
  })
}

async function forecastOf(api: ApiClient, node: string): Promise<readonly Consequence[]> {
  const { scenarios } = (await api.expectJson('/api/v1/what-if', { query: { node } })) as {
    scenarios: { consequences: Consequence[] }[]
  }
  return scenarios.flatMap(({ consequences }) => consequences)
}

/** Polls until the report is there, also through a restart of the asked agent. */
async function follow(api: ApiClient, id: string, cancelled: AbortSignal, io: CliIo): Promise<DrillReport> {
  let told = ''
  let hasCancelled = false
  for (let heardAt = performance.now(); ; await sleep(POLL_MS)) {
    const method: 'DELETE' | 'GET' = cancelled.aborted && !hasCancelled ? 'DELETE' : 'GET'
    const answer = await api
      .send(`${PATH}/${id}`, { method, timeoutMs: 5000 })
      .catch((error: CliError) => error)
    if (answer instanceof Error || answer.status !== 200) {
      const mayPass = answer instanceof Error || answer.status >= 500 || answer.status === 429
      if (mayPass && !cancelled.aborted && performance.now() - heardAt < SILENCE_MS) continue
      const { message } = answer instanceof Error ? answer : api.refusal(answer)
      throw new CliError('CLI_FAILED', `${message}. There is no report; the cluster ends the drill by itself`)
    }
    const { progress, report } = api.parse(answer.body) as DrillState
    if (report !== null) return report
    if (progress !== told) io.note(progress)
    told = progress
    heardAt = performance.now()
    hasCancelled ||= method === 'DELETE'
  }
}
