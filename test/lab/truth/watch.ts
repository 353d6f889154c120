/* The invariant of every scene and row: once a visitor has failed for five seconds, no host says `all well` or `running`. */
import type { VisitAttempt } from './attempts.ts'

const FAILING_MS = 5000
/** Asking takes processor time from the hosts that are to recover. */
const ASK_AGAIN_MS = 4000
/** An answer is right if the outage is just ending, and Traefik has yet to apply the new routes. */
const ENDING_MS = 1000
/** A visitor who has paused for this long does not know what happened meanwhile. */
const PAUSE_MS = 3000

/** What `status` and `projects` say on one host. */
export interface Statement {
  /** The name of the host. */
  readonly who: string
  /** Returns what it says, and whether that admits the outage. Null or a rejection means that it says nothing to judge. */
  read(): Promise<{ readonly said: string; readonly isTrue: boolean } | null>
}

/** The hosts of a lab, as the invariant needs them. */
export interface StatementSource {
  /** Called once in a scene, when a visitor is first served. */
  learn(served: VisitAttempt): void
  /** Lists what could be asked about this visitor now. */
  about(failed: VisitAttempt): readonly Statement[]
}

/** Failures of one visitor without a success between them. */
interface Streak {
  readonly since: number
  endedAt: number
  /** When each statement may be read again. */
  readonly dueAt: Map<string, number>
  /** The answers that count once a later request has failed too. */
  readonly answers: Set<{ who: string; said: string; isTrue: boolean; askedAt: number; at: number }>
  readonly blamed: Set<string>
}

/** Judges the hosts during outages. Only the visitors' requests drive it, so it does nothing while they are served or rest. */
export class TruthWatch {
  readonly #source: StatementSource
  readonly #now: () => number
  /** By site and address. A visitor who has never been served is waiting for a set-up, and has no entry. */
  readonly #visitors = new Map<string, { servedAt: number; streak: Streak | null }>()
  readonly #learnt = new Set<string>()
  #judged = 0
  #violations: string[] = []

  constructor(source: StatementSource, now: () => number) {
    this.#source = source
    this.#now = now
  }

  /** Call it at the end of each request. */
  see(attempt: VisitAttempt): void {
    const { site, address, at, endedAt, failure } = attempt
    const key = `${site} at ${address}`
    const visitor = this.#visitors.get(key)
    if (failure === null) {
      this.#visitors.set(key, { servedAt: Math.max(at, visitor?.servedAt ?? at), streak: null })
      if (!this.#learnt.has(key)) this.#source.learn(attempt)
      this.#learnt.add(key)
      return
    }
    if (visitor === undefined || at < visitor.servedAt) return
    if (visitor.streak === null || at - visitor.streak.endedAt > PAUSE_MS)
      visitor.streak = { since: at, endedAt, dueAt: new Map(), answers: new Set(), blamed: new Set() }
    const { streak } = visitor
    streak.endedAt = endedAt
    this.#judge(key, streak, attempt)
    if (endedAt - streak.since >= FAILING_MS)
      for (const statement of this.#source.about(attempt)) void this.#ask(streak, statement)
  }

  /** Returns the results of a scene or row, and begins the next one. */
  take(): { readonly judged: number; readonly violations: readonly string[] } {
    const results = { judged: this.#judged, violations: this.#violations }
    this.#judged = 0
    this.#violations = []
    this.#learnt.clear()
    for (const visitor of this.#visitors.values()) visitor.streak = null
    return results
  }

  async #ask({ dueAt, answers }: Streak, { who, read }: Statement): Promise<void> {
    const askedAt = this.#now()
    if (askedAt < (dueAt.get(who) ?? 0)) return
    dueAt.set(who, Number.POSITIVE_INFINITY)
    const answer = await read().catch(() => null)
    dueAt.set(who, this.#now() + ASK_AGAIN_MS)
    if (answer !== null) answers.add({ ...answer, who, askedAt, at: this.#now() })
  }

  #judge(key: string, { since, answers, blamed }: Streak, failed: VisitAttempt): void {
    for (const answer of answers) {
      const { who, said, isTrue, askedAt, at } = answer
      if (failed.at < at + ENDING_MS) continue
      answers.delete(answer)
      this.#judged++
      if (isTrue || blamed.has(who)) continue
      blamed.add(who)
      const seconds = ((askedAt - since) / 1000).toFixed(1)
      this.#violations.push(
        `UNTRUE: ${key} had failed for ${seconds} s and went on failing (${failed.failure}), but ${who} said: ${said}`,
      )
    }
  }
}

/** The line of the output that shows that the invariant was at work. */
export function judgedText(judged: number): string {
  return `answers of status and projects judged during outages: ${judged}`
}
