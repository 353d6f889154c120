/** A line that differs from the one before only in its numbers waits so many times as long. */
const COUNTING = 5

/** Picks the lines of progress that are worth printing, so that a quick change prints none. */
export class ProgressFilter {
  readonly #lastingMs: number
  readonly #seen = new Map<
    string,
    { readonly shape: string; readonly dueMs: number; readonly told?: string }
  >()

  /** @param lastingMs how long a state must last to be told */
  constructor(lastingMs: number) {
    this.#lastingMs = lastingMs
  }

  /** @param lines the present line about each subject */
  among(lines: ReadonlyMap<string, string>, nowMs: number): readonly string[] {
    return [...lines].flatMap(([about, text]) => {
      const shape = text.replace(/[\d.]+ [kMG]B/g, '')
      const before = this.#seen.get(about)
      const seen = before?.shape === shape ? before : { shape, dueMs: nowMs + this.#lastingMs }
      const isNews = nowMs >= seen.dueMs && seen.told !== text
      this.#seen.set(about, isNews ? { shape, dueMs: nowMs + COUNTING * this.#lastingMs, told: text } : seen)
      return isNews ? [text] : []
    })
  }
}
