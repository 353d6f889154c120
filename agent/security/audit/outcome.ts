import type { CommandResult } from '../../../consensus/client.ts'
import type { Deed } from './entry.ts'

/** What became of a request, from its status, the result of its command and the code of its error. */
export function outcomeOf(status: number, result: CommandResult | undefined, code?: string): Deed['outcome'] {
  if (status === 403) return 'denied'
  if (code === 'HTTP_RATE_LIMITED') return 'limited'
  if (code === 'CST_OUTCOME_UNKNOWN') return 'unknown'
  if (result === undefined) {
    if (code === 'HTTP_INTERNAL') return 'unknown'
    return status < 400 ? 'ok' : 'failed'
  }
  if (result.error !== undefined) return 'failed'
  return result.ok ? 'ok' : 'unchanged'
}
