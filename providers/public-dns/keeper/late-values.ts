import { OPEN_MS_MAX } from './challenge-memory.ts'
import type { ChallengeValue } from './requests.ts'

const keyOf = ({ name, value }: ChallengeValue): string => `${name} ${value}`

/** Tells which TXT values may still appear although a reading lacks them: those of an earlier holder, and those of a write without an answer. */
export class LateValues {
  /** For so long after its withdrawal the rounds look for such a value, and it keeps its stand-ins. */
  readonly watchMs: number
  readonly #isAtomic: boolean
  /** Only the values of which this holder has sent every write, and has heard every answer. */
  #known = new Map<string, 'absent' | 'written'>()

  constructor(isAtomic: boolean) {
    this.#isAtomic = isAtomic
    // The server of an atomic writer refuses earlier holders. The others take a write however late it comes, and may list it late.
    this.watchMs = isAtomic ? 30_000 : OPEN_MS_MAX
  }

  /** Forgets all values but these. @param unsent those of them that no holder has sent yet */
  keep(values: readonly ChallengeValue[], unsent: readonly ChallengeValue[]): void {
    const keys = new Set(values.map(keyOf))
    this.#known = new Map([...this.#known].filter(([key]) => keys.has(key)))
    for (const value of unsent) this.#known.set(keyOf(value), 'absent')
  }

  mayAppear(value: ChallengeValue): boolean {
    return this.#known.get(keyOf(value)) !== 'absent'
  }

  /** Comes before a write. Call what it answers if the service says whether it took that write. */
  sending(add: readonly ChallengeValue[], remove: readonly ChallengeValue[]): (isTaken: boolean) => void {
    const added = new Set(add.map(keyOf))
    const before = [...added, ...remove.map(keyOf)].map((key) => [key, this.#known.get(key)] as const)
    for (const [key] of before) this.#known.delete(key)
    return (isTaken) => {
      if (!this.#isAtomic) return
      for (const [key, state] of before)
        if (state !== undefined)
          this.#known.set(key, !isTaken ? state : added.has(key) ? 'written' : 'absent')
    }
  }
}
