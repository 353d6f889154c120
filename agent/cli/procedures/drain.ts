import { PROJECT_LEASES } from '../../../providers/guard/lease-names.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { fieldsOf, rowsOf } from '../../../runtime/json.ts'
import { wait } from '../../../runtime/wait.ts'
import { counted, listed } from '../../../runtime/words.ts'
import { askBelongings, warningLines } from '../belongings.ts'
import { awaitDnsDeparture } from '../dns-departure.ts'
import { CliError } from '../errors.ts'
import { cell } from '../table.ts'
import type { AgentApi, User } from './parties.ts'

const ORDER_TIMEOUT_MS = 10_000

const LOOK_MS = 250
export const DRAIN_SECONDS = 60

interface DrainLimits {
  /** How long to wait. By default that is a minute for the node, and then as long as resolvers need. */
  readonly seconds?: number | undefined
  readonly signal?: AbortSignal
}

/** Orders a node to drain, which may be repeated. Resolves with the agent's answer. @throws CliError */
export function orderDrain(api: AgentApi, node: string): Promise<unknown> {
  const path = `/api/v1/nodes/${encodeURIComponent(node)}/drain`
  return api.expectJson(path, { method: 'PUT', timeoutMs: ORDER_TIMEOUT_MS })
}

/**
 * Drains a node, and waits until it can be stopped. Resolves with its name and the sentence that says so.
 * @throws CliError if it cannot be stopped in time; the reason of the signal
 */
export async function drain(
  api: AgentApi,
  user: User,
  node: string,
  { seconds, signal = new AbortController().signal }: DrainLimits,
): Promise<{ readonly name: string; readonly text: string }> {
  const { id, name } = fieldsOf(await orderDrain(api, node))
  const who = cell(name)
  user.report(`draining: ${who}`)
  const deadline = performance.now() + (seconds ?? DRAIN_SECONDS) * 1000
  for (let told = ''; ; await wait({ clock: systemClock, signal }, LOOK_MS)) {
    const row = rowsOf(await api.expectJson('/api/v1/nodes')).find((each) => each.id === id) ?? {}
    const leases = await api.expectJson('/api/v1/leases')
    const held = heldBy(row, leases) || deliveredTo(name, leases)
    const kept = Array.isArray(row.keptProjects) ? row.keptProjects.map(cell).join('; ') : null
    if (held === '') {
      if (kept !== null)
        throw new CliError(
          'CLI_FAILED',
          `${who} keeps running ${kept}. Mend that on the standby, and the project switches over; if you stop ${who} now, the project is down until ${who} is back`,
        )
      const departure = await awaitDnsDeparture(api, String(name), {
        tell: user.report,
        signal,
        withinMs: seconds === undefined ? undefined : deadline - performance.now(),
      })
      if (departure.outcome === 'late') throw new CliError('CLI_FAILED', departure.problem)
      if ('problem' in departure) user.note(`warning: ${departure.problem}`)
      const rest = leasesOf(row).join(', ')
      const text = `drained: ${who} holds no lease${rest && ` but ${rest}`} and does not lead; it can be stopped`
      return { name: String(name), text }
    }
    if (performance.now() >= deadline) {
      const why =
        kept ??
        (typeof row.leavingProjects === 'number'
          ? 'is there another node that can take over? `constellation projects` shows whether one is still starting it'
          : 'is there another node that can take over?')
      throw new CliError('CLI_FAILED', `${who} still ${held} after ${seconds ?? DRAIN_SECONDS} s: ${why}`)
    }
    if (held !== told) user.report(`waiting: ${who} ${held}`)
    told = held
  }
}

/** Warns of what the cluster still needs on a node that has been drained. */
export async function leftBehindLines(api: AgentApi, name: string): Promise<readonly string[]> {
  return [
    ...(await stayingLines(api, name)),
    ...warningLines(await askBelongings(api, name)),
    `If ${name} is to go for good, see what is left: \`sudo constellation what-if ${name}\``,
  ]
}

/** Names the projects that cannot leave a drained node. It says nothing if the caller may not list them, since the drain itself is done. */
async function stayingLines(api: AgentApi, name: string): Promise<readonly string[]> {
  const list = await api.expectJson('/api/v1/projects', { query: { reported: 'true' } }).catch(() => null)
  const staying = rowsOf(fieldsOf(list).projects)
    .filter(({ wanted, hosts }) => wanted === 'running' && [hosts].flat().includes(name))
    .map((project) => cell(project.name))
  return staying.length === 0
    ? []
    : [
        `warning: ${name} still runs ${listed(staying)}. What has no copy on another host is down while ${name} is off.`,
      ]
}

/** What a node still holds, as the end of a sentence; "" for nothing. */
function heldBy(row: Readonly<Record<string, unknown>>, all: unknown): string {
  const staying = rowsOf(all).flatMap(({ name, outlastsDrain }) => (outlastsDrain === true ? name : []))
  // A project that has no other host keeps its lease. The others count in `leavingProjects`.
  const leases = leasesOf(row).filter(
    (lease) => !lease.startsWith(PROJECT_LEASES) && !staying.includes(lease),
  )
  const parts = [
    ...(leases.length > 0 ? [`holds ${leases.join(', ')}`] : []),
    ...(typeof row.leavingProjects === 'number'
      ? [`runs ${counted(row.leavingProjects, 'project')} that can move`]
      : []),
    ...(row.role === 'leader' ? ['leads'] : []),
  ]
  return parts.join(' and ')
}

/** Like `heldBy`, for the addresses that stay with a node until `lb.command` has succeeded on another one. */
function deliveredTo(node: unknown, leases: unknown): string {
  const addresses = rowsOf(leases).flatMap(({ assignedTo, address }) =>
    assignedTo === node ? cell(address) : [],
  )
  return addresses.length > 0 ? `gets ${addresses.join(', ')} from the provider` : ''
}

function leasesOf(row: Readonly<Record<string, unknown>>): readonly string[] {
  return Array.isArray(row.leases) ? row.leases.map(cell) : []
}
