/* The record of a project. `providers/projects/README.md` explains the model and its invariants. */

import type { NodeValues } from '../../compose/formula.ts'
import type { AutoUpdate } from './auto-update.ts'
import type { RestoredBackup } from './backups/restored.ts'
import type { RolloutAbort } from './diagnosis.ts'
import type { FollowedSource } from './followed-source.ts'
import type { PoolMoveKind } from './operation.ts'
import type { PortClaim } from './ports/ranges.ts'
import type { Release } from './release.ts'
import type { ProjectGuards } from './routing.ts'
import type { SharedItem } from './shared-item.ts'
import type { Standby } from './standby.ts'
import type { CanaryProgress, Strategy } from './strategy.ts'
import type { Version } from './version.ts'

/** The hosts that may run a project. */
export type HostSelector =
  | { readonly kind: 'any' }
  /** A copy on each eligible host (`schedule/every-host.ts`). `Placement.copies` then only has the limits. */
  | { readonly kind: 'all' }
  | { readonly kind: 'nodes'; readonly nodes: readonly string[] }
  /** The hosts that have all these pairs in `node.meta`. */
  | { readonly kind: 'meta'; readonly meta: Readonly<Record<string, string>> }

/** Where a project runs, and with how many copies. A deploy keeps the fields that it does not specify. */
export interface Placement {
  readonly on: HostSelector
  readonly copies: { readonly min: number; readonly max: number }
  /** The load of a copy to scale towards, in percent of one core; null without scaling. */
  readonly cpu: number | null
  /** Two copies must never run at the same time. */
  readonly isOnce: boolean
  /** A copy goes back to a preferred host when that returns. */
  readonly failsBack: boolean
  /** The project's own floating IPv4 address, which lives on the host of its only copy. In a change, '' removes it. */
  readonly address?: string
}

/** Where a host keeps a data item. */
export type DataPlace = { readonly volume: string } | { readonly path: string }

/** A folder that a user has moved on a host. Both paths are absolute. */
export interface FolderMove {
  readonly from: string
  readonly to: string
}

/** A host that has local data of a project. The project never starts there without them. */
export interface Home {
  readonly node: string
  /** By the key of the data item. An item that is not listed is new, and may begin empty. */
  readonly places: Readonly<Record<string, DataPlace>>
  /** When a user last accepted this host's data with `move --existing` or `--empty`. ISO 8601. */
  readonly acceptedAt?: string
  /** The id of the move that has restored these data from a backup. */
  readonly restoredBy?: string
  /** The id of the move that has brought these data. Its copy takes the names of the Compose file once the record says this. */
  readonly movedBy?: string
  /** The id of a restore whose start has failed. These are the data that it had replaced, and the host puts them back. */
  readonly undoneRestore?: string
  /** The folders of another project that this host renames to `places`, once for each id. A user has moved and renamed that project. */
  readonly takesOver?: { readonly id: string; readonly places: Readonly<Record<string, DataPlace>> }
  /** The data on this host with which items begin that are new to a pool. */
  readonly brings?: Readonly<Record<string, DataPlace>>
  /** The branches from which the project has gone on to these data, the latest first (`generation.ts`). */
  readonly supersedes?: readonly string[]
}

/** A data item that `--standby-exclude` keeps out of the pool. Any other host mounts a folder or volume of its own in its place. */
export interface ExcludedItem {
  readonly key: string
  /** The host that has its files. */
  readonly node: string
  /** Where that host has them; absent if the item did not exist at the deploy. */
  readonly place?: DataPlace
  /** An empty folder cannot stand in for a file, so every host must have its own. */
  readonly isFile?: true
  /** The entry comes from a backup. A host of that name may be a new one, and starts even if it lacks the place. */
  readonly isRestored?: true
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
  /**
   * The copy may run only while its host holds the lease `project/NAME`. If the agent cannot stop the copy in time, a watchdog
   * container called the guard does (`providers/guard`). This is unrelated to `HeldLease.guard`, which protects a transaction.
   */
  readonly isGuarded: boolean
  /** The routed containers get the label with which the agent holds their answers until the standby has the writes. */
  readonly holdsAnswers?: true
  /** Increases when the fields above change, and to make a host try again. A report with another generation is stale. */
  readonly generation: number
  /** When the host got its copy, in milliseconds since 1970. */
  readonly sinceMs: number
  /** Absent for a regular copy. A `spare` only prepares files and images. A `leaving` copy stops once another can take its place. */
  readonly role?: 'spare' | 'leaving'
  /** With `--on all`: the host was added after the first deploy, and its copy has not served yet. */
  readonly isJoining?: true
  /** With `isJoining`: the data items that the record knows only because this host has just found them. They may be empty. */
  readonly foundKeys?: readonly string[]
  /** The host whose copy it replaces, for failback. */
  readonly replaces?: string
  /** A user has moved the copy here, so it does not fail back. */
  readonly isChosen?: true
  /** The host was told to run without the guard, and has not confirmed anything else since. */
  readonly mayRunUnguarded?: true
}

/** The change from one version to another. */
export interface Rollout {
  /** Null for the first deploy. */
  readonly from: number | null
  readonly to: number
  readonly strategy: Strategy
  /** `waiting`: for `promote` or `rollback`. */
  readonly step: 'preparing' | 'updating' | 'waiting' | 'rolling-back'
  /** When the step began, in milliseconds since 1970. It is only displayed: timeouts use the scheduler's `Stopwatch`. */
  readonly sinceMs: number
  /** Why the rollout was aborted, for people; null unless it rolls back. */
  readonly reason: string | null
  /** The same as fields. */
  readonly abort?: RolloutAbort
  /** The hosts that were told to update in this step, including those that are still updating. */
  readonly updated?: readonly string[]
  /** `switched`: the new version receives the requests, and the old version is kept. `promoted`: the old version is being removed. */
  readonly phase?: 'switched' | 'promoted'
  /** In the main group: the URLs that have answered while the hosts prepared. Absent if none has. */
  readonly answered?: readonly string[]
  /** Absent until a canary with steps is first judged. */
  readonly canary?: CanaryProgress
  /** A user has asked for an earlier version, so a later crash must not bring back the version that this rollout replaces. */
  readonly isRollback?: true
  /** The project was stopped, so the old version does not start, and a failure leaves it stopped. */
  readonly wasStopped?: true
  /** Of `rollback --with-data`: the pool snapshot with the data that it has replaced. They come back if the rollout does not succeed. */
  readonly replacedData?: string
  /** With `wasStopped`: the project has stopped only for `rollback --with-data`, so it runs again after a failure. */
  readonly resumes?: true
  /** The new version is the first with local data, or the first without. Known once the hosts have prepared. */
  readonly homes?: 'added' | 'released'
  /** The absolute paths and external volumes that the plan has found missing and never used, which these hosts create. */
  readonly creates?: readonly { readonly node: string; readonly key: string }[]
  /** The placement to restore if the rollout fails. */
  readonly placementBefore?: Placement
  /** The deploy has turned the standby off. The standby stays if the rollout fails, and its pools until the probation has ended. */
  readonly dropsStandby?: true
  /** The placement to apply when the rollout has succeeded. It allows several copies, while the old version may have only one. */
  readonly placementAfter?: Placement
  /** Services change their group, so the groups concerned all stop before any starts the new version, or the old one again. */
  readonly regrouping?: 'stopping' | 'stopped'
  /** The jobs that have completed, and the host that runs the others (`job-rule.ts`). */
  readonly jobs?: { readonly node: string | null; readonly completed: readonly string[] }
}

/** A rollout that has succeeded at `sinceMs`, and that a crash or a failing route can still turn back. */
export interface Probation
  extends Pick<Rollout, 'from' | 'to' | 'sinceMs' | 'homes' | 'placementBefore' | 'dropsStandby'> {
  /** The placement at the end of the rollout. The old version may not tolerate one that a user sets later. */
  readonly placement: Placement
}

/** The URLs that a version still has to answer. Only the main record of a project has one. */
export interface RouteCheck {
  readonly version: number
  /** They have not answered since the version received all requests. */
  readonly urls: readonly string[]
  /** Those of `urls` that an earlier update has broken, so that going back would not mend them. */
  readonly failedBefore?: readonly string[]
  /** When the check began, in milliseconds since 1970. */
  readonly sinceMs: number
  /** Why the previous version must not return, if that was known when the check began. */
  readonly obstacle?: string
  /** The result of the latest visit, such as `http://shop.example.com/ answers 502`. */
  readonly fault?: string
  /** Why the latest visit says nothing about the version, such as `n2 is away`. */
  readonly hindrance?: string
  /** The verdict was given. The visits go on only to tell users when the URLs answer again. */
  readonly isOver?: true
}

/** The stored form of an operation. `operationOf` in `operation.ts` tells its kind. */
export interface Move {
  /** Distinguishes the volumes of this move from those of earlier attempts. */
  readonly id: string
  readonly from: string
  readonly to: string
  readonly step: 'preparing' | 'stopping' | 'copying' | 'starting'
  readonly sinceMs: number
  /** What the move does with the pool of a project that has a standby. `from` and `to` may then be the same host. */
  readonly kind?: PoolMoveKind
  /** Of a takeover from a sick holder: as `Sickness.quietMs`. The standby's copy may be older by this time. */
  readonly quietMs?: number
  /** Of a restore: the pool snapshot to go back to. */
  readonly snapshot?: string
  /** Of `rollback --with-data`: the version whose rollout waits for the restore. */
  readonly forVersion?: number
  /** Of `rollback --with-data` in several groups: those that take each step together, including this one. */
  readonly together?: readonly string[]
  /** The data come from this backup, not from the host `from`. With a standby, `kind` is `restore`. */
  readonly backup?: RestoredBackup
  /** Of `move --rejoin`: the items that are not copied, with the places at which another project has them on the target. */
  readonly rejoins?: Home['places']
  /** The user has given `--accept-loss`, so the copy may lack ACLs, extended attributes and unreadable files. */
  readonly acceptsLoss?: true
  /** What ran when the move began. If the start fails, the project goes back to it. Absent if there is nothing to go back to. */
  readonly before?: { readonly version: number; readonly home?: Home }
  /** This move is a return: it undoes a change whose start has failed. A return has no `before`, so it is never undone itself. */
  readonly undoes?: FailedStart
}

/** A move, a restore or a `rollback --with-data` whose start has failed. */
export interface FailedStart {
  /** As `ChangeOutcome.of`. */
  readonly of: number | string
  /** The beginning of the text of its outcome, which says why it has failed. */
  readonly text: string
  /** Of a restore: the version and the home that it has replaced. Nothing runs until they are back. */
  readonly replaced?: Move['before']
  /** The groups of a split project that switch back together, including this one. */
  readonly together?: readonly string[]
}

/** How a rollout or a move has ended. An aborted rollout also has the fields of `RolloutAbort`. */
export interface ChangeOutcome extends Partial<RolloutAbort> {
  /** The number of the version, or the id of the move. */
  readonly of: number | string
  /** The result of `kindOfMove` for an operation. */
  readonly kind?: PoolMoveKind
  readonly result: 'done' | 'failed' | 'given-up'
  /** One line for people. */
  readonly text: string
  /** The part of `text` that says why a rollout or the restore of a backup was aborted. */
  readonly reason?: string
  /** The part of `text` that says what runs after a rollout: "on n1, n2" after a success, or "version 2 runs again". */
  readonly aftermath?: string
  /** The rollout was aborted while the hosts prepared, so no container of its version has started. */
  readonly wasPreparing?: true
  /** The restored backup lacks files that a user has excluded, so the replaced data may have their only copy. */
  readonly hasExclusions?: true
  readonly atMs: number
  /** A later deploy has asked for what runs, so this failure needs no more attention. */
  readonly isWithdrawn?: true
  /** The project has gone back to the host and the data that it had before this change. */
  readonly isUndone?: true
}

/** The record of a project: everything that the cluster has decided about it. It is stored in one key, so each change is atomic. */
export interface Project {
  readonly name: string
  /** A removed project keeps its record until its hosts have removed their containers. */
  readonly wanted: 'running' | 'stopped' | 'removed' | 'removed-with-data'
  readonly placement: Placement
  /** The latest versions, oldest first. */
  readonly versions: readonly Version[]
  /** The last version that got healthy on all its hosts; null before that. */
  readonly current: number | null
  /** How long a new container may take to get healthy, in milliseconds. */
  readonly healthyWithinMs: number
  readonly assignments: readonly Assignment[]
  readonly homes: readonly Home[]
  readonly rollout: Rollout | null
  readonly probation?: Probation
  readonly routeCheck?: RouteCheck
  readonly move: Move | null
  /** The results of the latest rollouts and moves, oldest first. */
  readonly outcomes: readonly ChangeOutcome[]
  /** Those of `versions` whose rollout has failed or was given up. */
  readonly failed?: readonly number[]
  /** The highest generation given to any assignment so far. It ensures that no generation is used twice. */
  readonly generation?: number
  /** Local data that no copy uses now. A copy that needs them again does not begin empty. */
  readonly formerHomes?: readonly Home[]
  /** The hosts whose copy has gone on without their data on the host `to`. `at` is the `Home.acceptedAt` that it got there. */
  readonly replacedCopies?: readonly { readonly node: string; readonly to: string; readonly at: string }[]
  /** What other records mounted too when a restore, a takeover or a user last gave this one other data. */
  readonly shared?: readonly SharedItem[]
  /** With `--on all`: the keys of the absolute paths that a joining host creates as folders if it lacks them. */
  readonly creatable?: readonly string[]
  /** With `--on all`: the hosts of `deploy --adopt`, which join even if plain Compose has other services, images or values there. */
  readonly adoptable?: readonly string[]
  /** The number of copies that the load has asked for. */
  readonly scaledTo?: number
  /** How often failed copies were retried or relocated since the project last recovered, and the hosts that failed, the latest last. */
  readonly setbacks?: { readonly count: number; readonly nodes: readonly string[] }
  /** The project of which this record is a group; absent in the main group. */
  readonly partOf?: string
  /** Of a group: the number of each copy, by its host. */
  readonly copyNumbers?: Readonly<Record<string, number>>
  /** Where the Compose file lies on each host on which a user has deployed it, by the name of the host. */
  readonly folders?: Readonly<Record<string, string>>
  /** What the last deploy from a moved folder has found, by the name of the host. That host corrects the paths in its marks. */
  readonly movedFolders?: Readonly<Record<string, readonly FolderMove[]>>
  /** Of the main group: a digest of each note in the plan of the last deploy by a user, which the next plan need not repeat. */
  readonly shownNotes?: readonly string[]
  /** The addresses and meta that each host substitutes in the files, by the name of the host (`schedule/host-values.ts`). */
  readonly hostValues?: Readonly<Record<string, NodeValues>>
  readonly follows?: FollowedSource
  /** Present if the last deploy had `x-constellation.deploy`: the name of its bundle, and the `file:line` of that key. */
  readonly declared?: {
    readonly bundle: string
    readonly where: string
    /** The key has `route_rollback: false`. */
    readonly keepsUnanswered?: true
  }
  /** Of the main group. */
  readonly autoUpdate?: AutoUpdate
  /** The project was first deployed when all members could forward ports, so `--forward auto` is its default. */
  readonly forwardsByDefault?: true
  /** The entries of `--forward`: `all`, `none`, or ports such as `53/udp`, perhaps with `auto`. All groups have the same. */
  readonly forward?: readonly string[]
  /** What protects its routes and ports, whichever version runs. Absent if nothing does. The routes follow those of the main group. */
  readonly guards?: ProjectGuards
  /** What a deploy has decided about them. It takes their place once that version begins to start. */
  readonly nextGuards?: { readonly version: number; readonly guards: ProjectGuards }
  /** Decides between projects that want the same port (`ports/claims.ts`). */
  readonly portClaims?: readonly PortClaim[]
  readonly standby?: Standby
  /** An entry lasts as long as the pool, even if no service mounts the item, so that no rollback or restore takes the item in. */
  readonly excluded?: readonly ExcludedItem[]
  /** The pools of a removed project of this name, whose data the restore of a backup replaces. */
  readonly replacedPools?: readonly string[]
  /** Of `removed-with-data`: the places that the user has confirmed, by their ids in the account. Absent means all of its own. */
  readonly deletes?: readonly { readonly id: string; readonly node: string }[]
  /** The project is being handed back to plain Compose. */
  readonly release?: Release
  /** The pools that the project has given up, with their last epochs. A host deletes such a pool unless it has a later epoch. */
  readonly retiredPools?: readonly { readonly pool: string; readonly epoch: number }[]
}

/** The names that Compose allows, and that fit into a label of DNS. */
export const PROJECT_NAME = /^[a-z0-9][a-z0-9_-]{0,62}$/

/** An IPv4 address that is neither loopback nor multicast. */
export const PROJECT_ADDRESS =
  /^(?!127\.)(22[0-3]|2[01]\d|1\d\d|[1-9]\d?)(\.(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)){3}$/

/** The form of a value of `--middleware`: `NAME` or `DOMAIN=NAME`. */
export const MIDDLEWARE_ENTRY = /^([a-z0-9.-]{1,253}=)?[\w-]{1,100}(@[a-z]{1,20})?$/

/** The field of a node's meta that says that it runs projects. Its value is the platform of the engine, such as `linux/amd64`. */
export const RUNS_PROJECTS = 'projects'

/** The field of a node's meta that says that it can mount sources. Any other host would start a container on an empty volume. */
export const MOUNTS_SOURCES = 'mounts'

/** The field of a node's meta that says that its engine has no addresses left for another network. */
export const LACKS_ADDRESSES = 'pools-full'

/** The field of a node's meta that lists the networks in which it can add addresses. It is absent without CAP_NET_ADMIN. */
export const ADDRESS_NETWORKS = 'nets'

/** The field of a node's meta that has the memory of its host, in MiB. */
export const MEMORY_MIB = 'mem'

/** The remedy for an engine that has no addresses left. */
export const MORE_ADDRESSES =
  'remove unused networks on that host (`docker network ls --filter dangling=true` lists them), or add a range to "default-address-pools" in its /etc/docker/daemon.json and restart Docker'

/** The labels of a project's containers, besides those of Compose. */
export const LABELS = {
  project: 'constellation.project',
  version: 'constellation.project.version',
  inputs: 'constellation.project.inputs',
  /** In all groups of a split project, the name of that project. */
  partOf: 'constellation.project.part-of',
  /** Some labels for Traefik differ by host in this project. */
  byHost: 'constellation.project.by-host',
  /** Marks a container of `projects run`, which has none of the others. */
  oneOff: 'io.constellation.one-off',
  /** On the one-off container of a scheduled job, the id of its run. */
  run: 'io.constellation.run',
} as const

/** Returns the project to which a container or a service with these labels belongs. For a group, that is the whole project. */
export function projectOfLabels(
  labels: Readonly<Record<string, string>> | ReadonlyMap<string, string> | undefined,
): string | undefined {
  const read = (name: string): string | undefined =>
    labels instanceof Map ? labels.get(name) : Object(labels)[name]
  return read(LABELS.partOf) ?? read(LABELS.project)
}
