/**
 * What finds a mutant: the simulator, within so many seeds, or a test file that fails. The number of seeds is several
 * times what it takes on average, because every change of the code changes what a seed does. `first`: the seed to begin
 * with, by default 1. One that finds the bug now saves the search for as long as the code stays as it is.
 * `hosts`: the simulator runs with `--hosts`.
 */
export type FoundBy =
  | { readonly seeds: number; readonly first?: number; readonly rare?: true; readonly hosts?: true }
  | { readonly test: string; readonly slow?: true }

/** A bug that is put into the sources as they are loaded. */
export interface Mutant {
  readonly name: string
  /** The known failure of Raft systems it repeats, by its number in docs/internals/failure-catalogue.md; '' for others. */
  readonly catalogue: string
  /** What is wrong. */
  readonly sentence: string
  /** Each `from` must occur exactly once in its file. */
  readonly edits: readonly { readonly file: string; readonly from: string; readonly to: string }[]
  readonly foundBy: FoundBy
}
