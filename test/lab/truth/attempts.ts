import { Listeners } from '../../../runtime/listeners.ts'

/** One request of any visitor or writer of the lab. Its times are those of `nowMs`. */
export interface VisitAttempt {
  /** The host name that was asked for. */
  readonly site: string
  /** Where it was sent, with a port unless that is one of Traefik. */
  readonly address: string
  readonly at: number
  readonly endedAt: number
  /** Null if it was served. */
  readonly failure: string | null
}

const BY_PLACE = new WeakMap<readonly string[], Listeners<[VisitAttempt]>>()

/** Returns where all visitors of one lab announce their requests. @param enter `Lab.enterVisitor`, which each of them needs anyway */
export function attemptsFrom(enter: readonly string[]): Listeners<[VisitAttempt]> {
  return BY_PLACE.getOrInsertComputed(enter, () => new Listeners())
}
