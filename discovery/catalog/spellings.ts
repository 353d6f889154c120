import { compareText } from '../../runtime/text.ts'

const NONE: readonly string[] = Object.freeze([])

/** A name in the form used for lookups, which ignore case. */
export function foldName(name: string): string {
  return name.toLowerCase()
}

/** Registered names, found without regard to case. */
export class Spellings {
  readonly #byFolded = new Map<string, readonly string[]>()

  add(name: string): void {
    const folded = foldName(name)
    const known = this.#byFolded.get(folded) ?? NONE
    if (!known.includes(name)) this.#byFolded.set(folded, [...known, name].sort(compareText))
  }

  delete(name: string): void {
    const folded = foldName(name)
    const left = (this.#byFolded.get(folded) ?? NONE).filter((known) => known !== name)
    if (left.length > 0) this.#byFolded.set(folded, left)
    else this.#byFolded.delete(folded)
  }

  /** Every registered spelling of a name, sorted. */
  of(name: string): readonly string[] {
    return this.#byFolded.get(foldName(name)) ?? NONE
  }
}
