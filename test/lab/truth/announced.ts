import { nowMs } from '../machines/visitor.ts'
import { attemptsFrom, type VisitAttempt } from './attempts.ts'

/** Announces a request that a scene sends by itself with `curl --fail`, and returns its result. A status below 500 is an answer. */
export async function announced<T>(
  enter: readonly string[],
  to: Pick<VisitAttempt, 'site' | 'address'>,
  request: Promise<T>,
): Promise<T> {
  const at = nowMs()
  const failure = await request.then(
    () => null,
    ({ message }: Error) =>
      /returned error: 4/.test(message) ? null : (/curl: .*/.exec(message)?.[0] ?? 'no answer'),
  )
  attemptsFrom(enter).notify({ ...to, at, endedAt: nowMs(), failure })
  return request
}
