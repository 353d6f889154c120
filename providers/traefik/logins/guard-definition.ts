/* Identifies what the labels of a project have defined under the name of a guard. The labels themselves may hold password hashes. */

import type { Labels } from '../syntax/labels.ts'

/** A middleware of a project's labels that may decide who gets in. */
export interface GuardDefinition {
  /** Such as `http.middlewares.login`. */
  readonly key: string
  /** One `definitionDigest` for each way in which the services of a version write it. A token that only reads a project must not see them. */
  readonly digests: readonly string[]
  /** Of a chain: its guards, with those of the project's chains within it. */
  readonly members?: readonly string[]
  /** Its labels differ by host, so `digests` are those of their formulas. */
  readonly isVarying?: true
  /** The project's routes now use a guard of this name from elsewhere, so `digests` is empty. */
  readonly isBorrowed?: true
  /** Of the definition in force: the sealed bundle that has its labels. Absent if the cluster stores none. */
  readonly bundle?: string
}

/** The labels of a definition, as the files of its project have them. */
export interface WrittenGuard {
  /** The labels on one host, for each service that defines the guard. */
  readonly labels: readonly Labels[]
  /** The names by which a middleware can call the containers of those files. */
  readonly containerNames: ReadonlySet<string>
}

/** Returns the labels that a definition has on a host; undefined while this node has not read them. */
export type GuardLabels = (
  project: string,
  definition: GuardDefinition,
  node: string,
) => WrittenGuard | undefined

/** Tells whether a label belongs to the object with this key. */
export function isLabelOf(key: string, label: string): boolean {
  return label.toLowerCase().startsWith(`traefik.${key}.`.toLowerCase())
}

/** Returns the name of a guard, as routers write it. */
export function guardNameOf({ key }: GuardDefinition): string {
  return key.slice(key.lastIndexOf('.') + 1)
}
