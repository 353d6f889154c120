/** A bug that is put into the product as it is loaded, to show that a scene can fail. */
export interface Bug {
  /** What is wrong. */
  readonly sentence: string
  /** Each `from` must occur exactly once in its file. */
  readonly edits: readonly { readonly file: string; readonly from: string; readonly to: string }[]
  /** The file below `test/world`, and the beginning of the name of the test in it. */
  readonly scene: readonly [file: string, name: string]
  /** What the failure must say, so that no other failure counts. */
  readonly says: RegExp
}
