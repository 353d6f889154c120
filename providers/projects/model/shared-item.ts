/** A data item that another record mounted too, on one host. */
export interface SharedItem {
  readonly key: string
  readonly node: string
  /** The name of the other record, and its key for the data. */
  readonly other: string
  readonly otherKey: string
  /** The data were in this record's pool, so the other has none of its own until a user changes its `Home.acceptedAt` from this value. */
  readonly lent?: { readonly acceptedAt: string | null }
  /** The pool has left only because that host shut down, so the scheduler moves it back once, when the host has returned. */
  readonly returns?: true
}
