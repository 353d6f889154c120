import type { Version } from './version.ts'

/** The hosts that may run a project. */
export type HostSelector =
  | { readonly kind: 'any' }
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  /** Those that have all these pairs in `node.meta`. */
  | { readonly kind: 'meta'; readonly meta: Readonly<Record<string, string>> }

/** Where and how often the user wants a project to run. A deploy keeps what it does not name. */
export interface Placement {
  readonly on: HostSelector
  readonly copies: { readonly min: number; readonly max: number }
  /** The load of a copy to scale towards, in percent of one core; null without scaling. */
  readonly cpu: number | null
  /** Two copies must never run at the same time. */
  readonly isOnce: boolean
  /** A copy goes back to a preferred host when that returns. */
  readonly failsBack: boolean
}

/** Where a host keeps a data item. */
export type DataPlace = { readonly volume: string } | { readonly path: string }

/** A host that has local data of a project. The project never starts there without them. */
export interface Home {
  readonly node: string
  /** By the key of the data item. An item that is not listed is new, and may begin empty. */
  readonly places: Readonly<Record<string, DataPlace>>
  /** When a user last chose to go on with what this host has, or with nothing. ISO 8601. */
  readonly acceptedAt?: string
}

/** What one host is to do for a project. A host without an assignment removes its containers, and keeps its data. */
export interface Assignment {
  readonly node: string
  /** The version to run; null on a host that only prepares. */
  readonly version: number | null
  /** Versions whose files and images it must have ready. */
  readonly prepare: readonly number[]
  /** A version whose routed services run beside those of `version`, and get this share of the requests. */
  readonly beside: { readonly version: number; readonly percent: number } | null
  /** It runs only under the lease of the project, and under the guard. */
  readonly isGuarded: boolean
  /** Grows with each change of the fields above, and to make a host try again. Its report names the one it is about. */
  readonly generation: number
  /** When the host got its copy, in milliseconds since 1970. */
  readonly sinceMs: number
  /** Without one it is a copy. A `spare` only prepares. A `leaving` copy goes once another can take its place. */
  readonly role?: 'spare' | 'leaving'
  /** The host whose copy it replaces, for failback. */
  readonly replaces?: string
  /** A user has moved the copy here, so it does not fail back. */
  readonly isChosen?: true
  /** The host was told to run without the guard, and has not confirmed anything else since. */
  readonly mayRunUnguarded?: true
}

/** How a new version gets its requests. */
export type Strategy =
  | { readonly kind: 'rolling' }
  | { readonly kind: 'canary'; readonly percent: number }
  | { readonly kind: 'keep-old' }

/** The change from one version to another. */
export interface Rollout {
  /** Null for the first deploy. */
  readonly from: number | null
  readonly to: number
  readonly strategy: Strategy
  /** `waiting`: for `promote` or `rollback`. */
  readonly step: 'preparing' | 'updating' | 'waiting' | 'rolling-back'
  /** When the step began, in milliseconds since 1970. */
  readonly sinceMs: number
  /** Why it rolls back. */
  readonly reason: string | null
  /** The hosts that have had their turn in this step. */
  readonly updated?: readonly string[]
  /** `switched`: the new version has the requests, and the old one is kept. `promoted`: the old one goes. */
  readonly phase?: 'switched' | 'promoted'
  /** The project was stopped, so the old version does not start, and a failure leaves it stopped. */
  readonly wasStopped?: true
  /** The new version is the first with local data, or the first without. Known once the hosts have prepared. */
  readonly homes?: 'added' | 'released'
  /** Of a first deploy: the absolute paths that its plan has found missing and never used, which these hosts create. */
  readonly creates?: readonly { readonly node: string; readonly key: string }[]
  /** What a failure restores. */
  readonly placementBefore?: Placement
  /** A placement that allows several copies of a single project. It waits until the old version is gone. */
  readonly placementAfter?: Placement
}

/** The way of a project with its data to another host. */
export interface Move {
  /** Tells its volumes from those of earlier attempts. */
  readonly id: string
  readonly from: string
  readonly to: string
  readonly step: 'preparing' | 'stopping' | 'copying' | 'starting'
  readonly sinceMs: number
}

/** How a rollout or a move has ended. */
export interface ChangeOutcome {
  /** The number of the version, or the id of the move. */
  readonly of: number | string
  readonly result: 'done' | 'failed' | 'given-up'
  /** One line for people. */
  readonly text: string
  readonly atMs: number
  /** A later deploy has asked for what runs, so this failure needs no more attention. */
  readonly isWithdrawn?: true
}

/** What has become of a revision of a source that a project follows. */
export interface HandledRevision {
  /** Its id. */
  readonly revision: string
  /** Why it has made no version, each as a line for people. */
  readonly refusals: readonly string[]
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
  /** Names the sealed variables and logins that each revision gets. */
  readonly given: string
  /** The version that the last accepted revision has made or found; null if that is to be tried again. */
  readonly version: number | null
  /** The last revision that was looked at. */
  readonly taken: HandledRevision | null
}

/** Everything that the cluster has decided about a project. It lies in one key, so each change of it is atomic. */
export interface Project {
  readonly name: string
  /** A removed project keeps its record until its hosts have removed their containers. */
  readonly wanted: 'running' | 'stopped' | 'removed' | 'removed-with-data'
  readonly placement: Placement
  /** The latest ones, oldest first. */
  readonly versions: readonly Version[]
  /** The last version that got healthy on all its hosts; null before that. */
  readonly current: number | null
  /** How long a new container may take to get healthy, in milliseconds. */
  readonly healthyWithinMs: number
  readonly assignments: readonly Assignment[]
  readonly homes: readonly Home[]
  readonly rollout: Rollout | null
  readonly move: Move | null
  /** The latest ones, oldest first. */
  readonly outcomes: readonly ChangeOutcome[]
  /** Those of `versions` whose rollout has failed or was given up. */
  readonly failed?: readonly number[]
  /** The last one that an assignment got, so that none is used twice. */
  readonly generation?: number
  /** Local data that no copy uses now. A copy that needs them again does not begin empty. */
  readonly formerHomes?: readonly Home[]
  /** The number of copies that the load has asked for. */
  readonly scaledTo?: number
  /** How often copies were tried again or elsewhere since all were last well, and the hosts that failed, the latest last. */
  readonly setbacks?: { readonly count: number; readonly nodes: readonly string[] }
  readonly follows?: FollowedSource
}

/** The field of a node's meta that says that it runs projects. Its value is the platform of the engine, such as `linux/amd64`. */
export const RUNS_PROJECTS = 'projects'

/** The field of a node's meta that says that it can mount sources. Any other host would start a container on an empty volume. */
export const MOUNTS_SOURCES = 'mounts'

/** The field of a node's meta that says that its engine has no addresses left for another network. */
export const LACKS_ADDRESSES = 'pools-full'

/** What to do about that. */
export const MORE_ADDRESSES =
  'remove unused networks on that host with `docker network prune`, or add a range to "default-address-pools" in its /etc/docker/daemon.json and restart Docker'

/** The labels of a project's containers, besides those of Compose. */
export const LABELS = {
  project: 'constellation.project',
  version: 'constellation.project.version',
  inputs: 'constellation.project.inputs',
  /** Marks a container of `projects run`, which has none of the others. */
  oneOff: 'io.constellation.one-off',
} as const
