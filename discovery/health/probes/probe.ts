import { formatGoDuration } from '../../../runtime/duration.ts'
import type { CheckStatus } from '../../catalog/types.ts'
import type { NameResolver } from './name-lookup.ts'

/** The result of one run of a check. */
export interface ProbeResult {
  readonly status: CheckStatus
  readonly output: string
}

/** Bounds of one run. */
export interface ProbeLimits {
  /** Ends the run. Its reason is a {@link ProbeTimeoutError} when the time is up. */
  readonly signal: AbortSignal
  /** When the signal ends the run, in milliseconds from its start. */
  readonly timeoutMs: number
  /** Characters of output worth collecting. */
  readonly outputMax: number
  /** Takes the secrets out of what the target says. Default: it has none. */
  readonly mask?: (said: string) => string
}

/** Bounds of a run that uses the network. */
export interface NetworkLimits extends ProbeLimits {
  /** Resolves the name of the target. */
  readonly names: NameResolver
}

/** Most characters of an output that are kept (Consul's default `OutputMaxSize`). */
export const OUTPUT_CHARS_MAX = 4096

/** A run has exceeded its timeout. */
export class ProbeTimeoutError extends Error {
  readonly code = 'HLT_TIMEOUT'
  readonly limitMs: number

  constructor(limitMs: number) {
    super(`no answer within ${formatGoDuration(limitMs)}`)
    this.name = 'ProbeTimeoutError'
    this.limitMs = limitMs
  }
}

/** The first `max` characters, never half of a surrogate pair. */
export function cutOutput(output: string, max: number = OUTPUT_CHARS_MAX): string {
  const text = output.length > max ? output.slice(0, max) : output
  if (text.isWellFormed()) return text
  const last = text.charCodeAt(text.length - 1)
  return (last >= 0xd800 && last <= 0xdbff ? text.slice(0, -1) : text).toWellFormed()
}

/**
 * The text with U+FFFD for every control character but tabs and line breaks. Whoever answers a check chooses its output, and every
 * node of the cluster shows it.
 */
export function plainText(output: string): string {
  return output.replace(/[^\P{Cc}\t\n\r]/gu, '\ufffd')
}

/** The executable does not take the flag that Node.js recommends. */
const NODE_CA_HINT = 'if the root CA is installed locally, try running Node.js with --use-system-ca'
const CA_HINT = "name the file of its CA in the agent's NODE_EXTRA_CA_CERTS, or set TLSSkipVerify"

/** The reason of a failure in a few words, from its error. */
export function reason(error: unknown): string {
  // A refused "localhost" gives one error per address (happy eyeballs), and the outer message is empty.
  if (error instanceof AggregateError && error.errors.length > 0) return error.errors.map(reason).join(', ')
  return error instanceof Error ? error.message.replace(NODE_CA_HINT, CA_HINT) : String(error)
}

/** Exit codes as Consul reads them: 0 passing, 1 warning, anything else critical. */
export function exitStatus(code: number | null): CheckStatus {
  if (code === 0) return 'passing'
  return code === 1 ? 'warning' : 'critical'
}
