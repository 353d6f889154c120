import type { DnsChange, DnsRefusal } from '../writer.ts'
import { type DnsChangeObstacle, subjectOf } from '../writing/obstacles.ts'

/** How many single creations, updates or deletions may fail in a round in which nothing has succeeded. */
const FAILURES_MAX = 3
const REMEMBERED_MAX = 10_000

interface History {
  /** How often the change failed by itself. */
  failures: number
  /** `good`: the service has held this record. `bad`: it refused the record while it took others. */
  record: 'good' | 'bad' | 'unknown'
}

type Send = (batch: readonly DnsChange[]) => Promise<DnsChangeObstacle | null>

const keyOf = (change: DnsChange): string => `${subjectOf(change).name} ${subjectOf(change).type}`
const actionOf = ({ before, after }: DnsChange): string =>
  before === null ? 'create' : after === null ? 'delete' : 'update'

/**
 * Tells a plugin that cannot write from records that its service does not take. Plugins answer 500 for both, so only the pattern over
 * several writes and rounds shows which it is.
 */
export class Failures {
  readonly #histories = new Map<string, History>()

  /** The likeliest to succeed come first, so that bad records do not use up the attempts of every round. */
  inOrder(changes: readonly DnsChange[]): readonly DnsChange[] {
    const rank = (change: DnsChange): number => {
      const { failures, record } = this.#historyOf(change)
      return failures + Number(record === 'bad')
    }
    return changes.toSorted((a, b) => rank(a) - rank(b))
  }

  /** Limits `send` for one round. After a failure, and until something succeeds, only a few single changes reach the plugin. */
  limited(send: Send): Send {
    const failed = new Map<string, { readonly obstacle: DnsChangeObstacle; readonly singles: number }>()
    let works = false
    return async (batch) => {
      const [first] = batch
      if (first === undefined) return null
      const isSingle = batch.length === 1
      const { obstacle: last, singles = 0 } = failed.get(actionOf(first)) ?? {}
      if (!works && last !== undefined && (!isSingle || singles >= FAILURES_MAX)) return last
      const obstacle = await send(batch)
      if (obstacle === null) {
        works = true
        for (const change of batch) this.#histories.delete(keyOf(change))
      } else if (obstacle.kind === 'failed') {
        failed.set(actionOf(first), { obstacle, singles: singles + Number(isSingle) })
        if (isSingle) this.#note(first).failures += 1
      }
      return obstacle
    }
  }

  /**
   * Turns `failed` into `denied` where the records may be the cause.
   * @param hasWritten whether the plugin took any write of the round
   * @param marks whether markers went first, whose names suit every service
   */
  judge(refusals: readonly DnsRefusal[], hasWritten: boolean, marks: boolean): readonly DnsRefusal[] {
    const failed = refusals
      .filter(({ kind }) => kind === 'failed')
      .map(({ change }) => ({ name: subjectOf(change).name, history: this.#note(change) }))
    const unknown = failed.filter(({ history }) => history.record === 'unknown')
    if (hasWritten) for (const { history } of unknown) history.record = 'bad'
    const isTelling =
      failed.some(({ history }) => history.record === 'good') ||
      new Set(unknown.map(({ name }) => name)).size > (marks ? 0 : 1)
    if (isTelling && !hasWritten) return refusals
    return refusals.map((refusal) => (refusal.kind === 'failed' ? { ...refusal, kind: 'denied' } : refusal))
  }

  #historyOf(change: DnsChange): History {
    const isWildcard = subjectOf(change).name.startsWith('*')
    const { failures = 0, record = isWildcard ? 'bad' : 'unknown' } = this.#histories.get(keyOf(change)) ?? {}
    return { failures, record: change.before === null ? record : 'good' }
  }

  #note(change: DnsChange): History {
    const history = this.#historyOf(change)
    if (this.#histories.size >= REMEMBERED_MAX) this.#histories.clear()
    this.#histories.set(keyOf(change), history)
    return history
  }
}
