import { backoffMs } from '../../../runtime/backoff.ts'
import { adviceOf } from '../../../runtime/errors.ts'
import { pause } from '../../../runtime/wait.ts'
import type { ApiClient, ApiResponse } from '../api-client.ts'
import { CliError, NotAnAgentError } from '../errors.ts'
import { parseExact } from '../exact-json.ts'
import type { WatchQuery } from './queries.ts'

const WAIT_MS = 60_000
/** The agent may take a sixteenth of the wait longer. The rest is for a slow network. */
const TIMEOUT_MS = WAIT_MS + WAIT_MS / 16 + 10_000
/** Shortest time between two queries, so that changes in quick succession are seen together. */
const ROUND_MS_MIN = 100
const BACKOFF = { firstMs: 250, maxMs: 10_000 }
const TOO_MANY_REQUESTS = 429

/** Receives the answers to a query. */
interface PollListener {
  /** Called with each answer, which may be the same as the last. @param index X-Consul-Index of the answer */
  answer(value: unknown, index: string): void
  /** Called with lines for the operator. */
  note(line: string): void
}

/**
 * Repeats a blocking query until `signal` is aborted. If the agent does not answer, repeats the query with growing pauses. The
 * first query must succeed.
 * @throws CliError if the agent refuses the query, or does not answer the first one
 */
export async function poll(
  api: ApiClient,
  query: WatchQuery,
  listener: PollListener,
  signal: AbortSignal,
): Promise<void> {
  let index = ''
  let failures = 0
  let begun = false
  let outage = false
  while (!signal.aborted) {
    const startedAt = performance.now()
    let refused = false
    try {
      const response = await api.send(pathOf(query, index), { timeoutMs: TIMEOUT_MS, signal })
      refused = isRefusal(query, response)
      const value = answerOf(api, query, response)
      if (outage) listener.note(`${api.address} answers again`)
      begun = true
      outage = false
      failures = 0
      index = response.indexText
      listener.answer(value, index)
      const restMs = ROUND_MS_MIN - (performance.now() - startedAt)
      if (restMs > 0) await pause(restMs, signal)
    } catch (error) {
      if (signal.aborted) return
      if (!(error instanceof CliError) || refused || !begun) throw error
      if (!outage) listener.note(`${adviceOf(error).problem}; trying again`)
      outage = true
      // The indexes may start again with the agent.
      index = ''
      await pause(backoffMs(BACKOFF, failures++) * (0.75 + Math.random() / 4), signal)
    }
  }
}

function pathOf({ path, params }: WatchQuery, index: string): string {
  const wait = index === '' ? [] : [['index', index] as const, ['wait', `${WAIT_MS}ms`] as const]
  const query = new URLSearchParams([...params, ...wait].map(([name, value]) => [name, value]))
  return query.size === 0 ? path : `${path}?${query}`
}

/** True if it is no use to repeat the query. */
function isRefusal(query: WatchQuery, response: ApiResponse): boolean {
  const { status } = response
  return status >= 400 && status < 500 && status !== TOO_MANY_REQUESTS && !isAbsent(query, response)
}

function isAbsent({ absent }: WatchQuery, { status, body }: ApiResponse): boolean {
  return absent !== undefined && status === 404 && body.length === 0
}

function answerOf(api: ApiClient, query: WatchQuery, response: ApiResponse): unknown {
  const { status, body, indexText } = response
  const absent = isAbsent(query, response)
  if (!absent && status !== 200) throw api.refusal(response)
  // Without an index, every query would be answered at once.
  if (!/^[1-9]\d*$/.test(indexText)) throw new NotAnAgentError(api.address, 'no X-Consul-Index')
  if (absent) return query.valueOf(query.absent)
  try {
    return query.valueOf(parseExact(body.toString('utf8')))
  } catch {
    throw new NotAnAgentError(api.address, 'not JSON')
  }
}
