import type { LoginFacts } from '../../providers/traefik/logins/steps.ts'
import type { JsonObject } from '../../providers/traefik/syntax/json.ts'
import type { Additions } from '../../providers/traefik/view/additions.ts'
import type { TraefikDocument } from '../../providers/traefik/view/served.ts'
import type { Finding } from '../findings/finding.ts'

/** What `features/traefik` shows of the logins before routes. */
export interface LoginViews {
  /** What a poller receives in addition to a document. It is cheap while nothing changes. */
  additions(
    document: Pick<TraefikDocument, 'parts' | 'objects'>,
    poller: Pick<LoginFacts, 'isOnHostNetwork' | 'entryPoints'>,
    hasPingPort: boolean,
  ): Additions['routes']
  /** The objects of the section `http` that replace or join those of a document for a Traefik on this host, by kind and name. */
  protectedObjects(document: Pick<TraefikDocument, 'parts' | 'objects'>): Readonly<Record<string, JsonObject>>
  faults(): Promise<readonly RouteFault[]>
  survey(project: string, signal: AbortSignal): Promise<LoginSurvey>
}

/** A middleware that does not work for one service. */
export interface RouteFault {
  readonly finding: Finding
  readonly project: string | null
  /** One of the routers that use it. */
  readonly router: JsonObject
  /** Whether all routes of the service are closed, or some; null if it only lacks its error pages. */
  readonly state: 'down' | 'degraded' | null
  /** Only the Traefik of this host is known to have the fault. */
  readonly isLocal: boolean
}

/** What a middleware does to the routes that use it. */
export interface MiddlewareStanding {
  /** It may decide who gets in. */
  readonly isGuard: boolean
  /** Neither the cluster nor the labels of another project define it. */
  readonly isUndefined?: boolean
  /** Why it closes them, as the rest of a sentence about it. */
  readonly fault: string | null
}

/** What the cluster has for the middlewares of one project. `ownNames` are those of the containers in its new files. */
export interface LoginSurvey {
  /** The names of the middlewares of the cluster. */
  readonly ofCluster: ReadonlySet<string>
  /** Whether there are Traefiks, and all are managed and have no file provider. */
  lacksFileProvider(): Promise<boolean>
  /** The entry points that any Traefik has; null unless each Traefik tells its own. */
  entryPoints(): Promise<readonly string[] | null>
  /** Judges a middleware that the files do not define. */
  middleware(name: string, ownNames: ReadonlySet<string>): Promise<MiddlewareStanding>
  /** Judges a `forwardAuth` of the files. */
  faultOfLogin(middleware: JsonObject, ownNames: ReadonlySet<string>): Promise<string | null>
}
