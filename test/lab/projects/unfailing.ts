import { nowMs, TIMEOUT_MS, type Visitor } from '../machines/visitor.ts'
import type { ProjectSite } from './site.ts'

/** All hosts share the processors of one machine, so only a long wait tells a slow answer from a request that is never answered. */
const PATIENCE_MS = 30_000

/**
 * Runs `act` under a visitor that waits long for each answer. An answer after the usual timeout counts as a missed time.
 * @throws Error if a request gets an error or no answer
 */
export async function withoutFailure(
  site: ProjectSite,
  visitor: Visitor,
  act: () => Promise<unknown>,
): Promise<void> {
  using stack = new DisposableStack()
  visitor.giveUpAfter(PATIENCE_MS)
  stack.defer(() => visitor.giveUpAfter(TIMEOUT_MS))
  await visitor.served(2000)
  const from = nowMs()
  await act()
  await visitor.served(3000)
  const visits = await visitor.allSince(from, 2 * PATIENCE_MS)
  const failed = visits
    .filter(({ method, result }) => (method === 'GET' ? result !== '200' : !result.startsWith('2')))
    .map(({ method, result, at }) => `${method} ${result} at ${Math.round(at - from)} ms`)
  const times = visits.map(({ at, endedAt }) => Math.round(endedAt - at))
  const slow = times.filter((ms) => ms > TIMEOUT_MS).length
  const text = `${failed.length} of ${visits.length} requests failed, ${slow} took over ${TIMEOUT_MS} ms, and the slowest ${Math.max(...times)} ms`
  site.options.tell(text)
  if (failed.length > 0) throw new Error(`${text}: ${failed.slice(0, 5).join(', ')}`)
  if (slow > 0) site.missedTimes.push(text)
}
