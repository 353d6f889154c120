import type { Membership } from '../../../discovery/membership/types.ts'
import { isUnknownReport, type NodeReports } from '../../../discovery/mesh/reports.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import type { Disruption } from '../outages.ts'

const ANSWER_MS = 3000
/** The answers of more hosts than this are kept for a time, so that polling causes at most twenty requests a second. */
const UNCACHED_HOSTS_MAX = 16
const KEPT_MS_PER_HOST = 50

type Answers = ReadonlyMap<string, Readonly<Record<string, unknown>> | null>

/** How to reach the other hosts. */
interface HostAsker {
  readonly membership: Pick<Membership, 'members'>
  readonly reports: Pick<NodeReports, 'askAll'>
  readonly clock: Pick<Timers, 'after'>
}

/**
 * Asks hosts for a report about this moment, which needs no quorum. The result has null for a host that does not answer, and
 * no entry for a host that does not offer the report, such as one of an earlier release. Callers with the same question share
 * its answers. Never rejects.
 */
export type FreshReports = (hosts: readonly string[], question?: unknown) => Promise<Answers>

/** Creates the function that asks for the report with this name. */
export function freshReports(asker: HostAsker, name: string): FreshReports {
  const rounds = new Map<string, Promise<Answers>>()
  return (hosts, question = null) =>
    rounds.getOrInsertComputed(JSON.stringify([hosts, question]), async (key) => {
      const answers = await askHosts(asker, hosts, name, question)
      if (answers.size <= UNCACHED_HOSTS_MAX) rounds.delete(key)
      else asker.clock.after(answers.size * KEPT_MS_PER_HOST, () => rounds.delete(key))
      return answers
    })
}

async function askHosts(
  { membership, reports }: HostAsker,
  hosts: readonly string[],
  name: string,
  question: unknown,
): Promise<Answers> {
  const result = new Map<string, Readonly<Record<string, unknown>> | null>(hosts.map((host) => [host, null]))
  const living = membership.members().filter((each) => each.status === 'alive' && result.has(each.name))
  const { answers, missing } = await reports.askAll(living, {
    name,
    question: () => question,
    read: fieldsOf,
    timeoutMs: ANSWER_MS,
  })
  for (const [member, answer] of answers) result.set(member.name, answer)
  for (const [member, error] of missing) if (isUnknownReport(error)) result.delete(member.name)
  return result
}

/** Reads what a host has said in such a report. Only an explicit null means that visitors are served. */
export function readDisruption(value: unknown, host: string): Disruption | null {
  if (value === null) return null
  const { state, cause } = Object(value)
  if (typeof cause !== 'string') return { state: 'unknown', cause: `${host} does not answer` }
  return { state: state === 'down' ? state : 'unknown', cause }
}
