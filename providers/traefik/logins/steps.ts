/* What the middlewares of a route are resolved from, and what they become. */

import { isGuard } from '../syntax/guards.ts'
import type { JsonObject } from '../syntax/json.ts'
import type { TraefikDocument } from '../view/served.ts'
import type { Call } from './calls.ts'
import type { ClusterMiddlewares } from './cluster-middlewares.ts'
import type { Callee, CallFacts } from './copies.ts'
import type { GuardLabels } from './guard-definition.ts'
import type { KeptGuards } from './kept-guards.ts'

/** All that decides what the middlewares of a document become for one poller. */
export interface LoginFacts extends CallFacts {
  readonly document: Pick<TraefikDocument, 'parts' | 'objects'>
  readonly cluster: ClusterMiddlewares
  /** The guards that the files of deployed projects define, as `PROJECT/@NAME`. Their containers may not have started. */
  readonly guardsInFiles?: ReadonlySet<string>
  /** The routes that must stay guarded, by project. */
  readonly kept?: ReadonlyMap<string, KeptGuards> | undefined
  /** Gives the labels of the definitions in `kept`. */
  readonly guardLabels?: GuardLabels | undefined
  /** The project whose deploy is planned. Its routes do not use what its running containers define. */
  readonly replaced?: string
  /** The poller shares the network of this host. Any other may resolve the names of containers by itself. */
  readonly isOnHostNetwork: boolean
  /** The entry points of the poller, if it tells them. */
  readonly entryPoints?: readonly string[] | undefined
  /** The ids of this host's instances that share no network with its Traefik's container. */
  readonly apart?: ReadonlySet<string>
  /** The names that this host resolves only by a wildcard record. */
  readonly wildcardNames?: ReadonlySet<string>
}

/** One middleware that a request passes, after chains are resolved. */
export interface MiddlewareStep {
  /** As labels name it. */
  readonly written: string
  /** Its name in the answer to the poll; null for error pages that are left out. */
  readonly name: string | null
  readonly type?: string
  readonly value?: JsonObject
  /** Why it does not work, as the rest of a sentence about it. */
  readonly fault?: string
  /** The fault is that several projects define it. */
  readonly isAmbiguous?: boolean
  /** The route that has this guard only because it had it in another version. */
  readonly keptFor?: string
  /** It has the definition of a later deploy, and not that of the container's labels. */
  readonly isKept?: boolean
  /** Only Traefik knows whether it can build this middleware. */
  readonly isUncertain?: boolean
  readonly call?: Call
  readonly callee?: Callee
  /** The host name that is left for Traefik to resolve. */
  readonly unresolved?: string
}

/** Name of the middleware that answers 503. It has a dot, so no label can define it. */
export const CLOSED = 'constellation.closed'
/** No connection comes from the broadcast address. */
export const CLOSING: JsonObject = {
  ipAllowList: { sourceRange: ['255.255.255.255/32'], rejectStatusCode: 503 },
}

/** Tells whether a step may decide who gets in. */
export function mayGuard({ value }: MiddlewareStep): boolean {
  return value === undefined || isGuard(value)
}
