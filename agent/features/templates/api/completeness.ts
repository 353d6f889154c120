import type { Host } from '../../../contract/host.ts'
import { HttpError } from '../../../http/base/errors.ts'
import type { TemplateSources } from './readings.ts'

/** A member whose record never comes, because it is refused, must not hold every template back. */
const RECORDS_WAIT_MS = 10_000

export interface CompletenessSources extends Pick<TemplateSources, 'catalog'> {
  readonly readiness: Pick<Host['readiness'], 'caughtUpIndex' | 'isStopping'>
  readonly membership: Pick<Host['membership'], 'members'>
  readonly clock: Pick<Host['clock'], 'now'>
}

/**
 * Tells whether a file may be written from what this node knows. DNS answers after a while even on a host that has come back
 * alone, because little is better than nothing. Here the old file is better. A node that has once known everything stays fit
 * without a leader: its catalog follows gossip, and keys cannot change without a quorum.
 */
export class Completeness {
  readonly #progress: CompletenessSources
  #isComplete = false
  #caughtUpAtMs: number | null = null

  constructor(progress: CompletenessSources) {
    this.#progress = progress
  }

  /** @throws HttpError 503 while the view may lack something */
  demand(): void {
    const lack = this.#lack()
    if (lack !== null) throw new HttpError('HTTP_UNAVAILABLE', 503, lack)
  }

  #lack(): string | null {
    const { readiness, catalog, membership, clock } = this.#progress
    if (readiness.isStopping) return 'this agent is stopping'
    if (this.#isComplete) return null
    if (readiness.caughtUpIndex === null) return 'this agent has not caught up with a leader since its start'
    if (!catalog.synced) return 'this agent has not heard from the others yet which services there are'
    this.#caughtUpAtMs ??= clock.now()
    const unheard = membership.members().find(({ name, status }) => status === 'alive' && !catalog.node(name))
    if (unheard !== undefined && clock.now() - this.#caughtUpAtMs < RECORDS_WAIT_MS)
      return `this agent has not heard yet which services ${unheard.name} has`
    this.#isComplete = true
    return null
  }
}
