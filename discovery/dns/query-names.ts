import type { CatalogInstance, CatalogNode } from '../catalog/types.ts'

/** What a prepared query has found. */
export interface QueryResult {
  /** In the order of the answer. */
  readonly instances: readonly CatalogInstance[]
  /** In lower case. */
  readonly service: string
  /** Seconds; null for that of the service. */
  readonly ttl: number | null
  /** The order depends on who has asked. */
  readonly isForSource: boolean
}

/** The names below `query`. They are given in lower case. */
export interface QueryNames {
  /**
   * Runs the query that a name or id leads to; undefined if there is none. `source`: the node that asks, if one does.
   * `failure` says why there is no answer now.
   */
  find(
    name: string,
    source: () => CatalogNode | undefined,
  ): QueryResult | { readonly failure: string } | undefined
  /** Whether the name of a query ends with this after a dot. */
  isAbove(name: string): boolean
}

export const NO_QUERY_NAMES: QueryNames = { find: () => undefined, isAbove: () => false }
