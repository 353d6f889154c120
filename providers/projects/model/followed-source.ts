/* What the record of a project says about the source whose revisions it deploys. */

import type { Strategy } from './strategy.ts'

/** What has become of a revision of a source that a project follows. */
export interface HandledRevision {
  /** Its id. */
  readonly revision: string
  /** Why the revision was refused, one line for each reason. */
  readonly refusals: readonly string[]
  /** The refusals have `${NAME}` in place of the values of variables. Those of earlier releases may quote a password. */
  readonly isMasked?: true
  /** How often it was refused. */
  readonly tries?: number
  /** When it is tried again, in milliseconds since 1970. */
  readonly retryAtMs?: number
  /** A rollback has passed it over. */
  readonly isSkipped?: true
}

/** The source whose revisions are deployed. */
export interface FollowedSource {
  readonly source: string
  /** The folder of the project within the source, or its Compose file. */
  readonly path: string
  /** As with `-f`. */
  readonly files: readonly string[]
  readonly strategy: Strategy
  /** Present if the images of each revision are built. `on` is the host of `--build-on`. */
  readonly build?: { readonly on?: string }
  /** Names the sealed variables and logins that each revision gets. */
  readonly given: string
  /** The version that the last accepted revision has made or found; null if that is to be tried again. */
  readonly version: number | null
  /** The `file:line` of each `x-constellation` that the last accepted revision has in a file that is not read. Absent if there is none. */
  readonly unread?: readonly string[]
  /** The last revision that was looked at. */
  readonly taken: HandledRevision | null
}
