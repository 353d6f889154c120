import type { CronTimes } from '../../schedules/cron.ts'
import type { GuardDefinition } from '../../traefik/logins/guard-definition.ts'
import type { GuardedRoute } from '../../traefik/logins/guarded-route.ts'
import type { ByHost } from './by-host-shape.ts'
import type { PublishedRange } from './ports/ranges.ts'
import type { Routing, ServicePort } from './routing.ts'
import type { SplitShape } from './split.ts'

/** A file of a project. */
export interface ProjectFile {
  /** With `/`, and without `..`: it begins above the folder of the project if the files name something there. */
  readonly path: string
  readonly base64: string
  readonly isExecutable?: true
  /** Random text beside a file that the agent has decrypted. The path of a mount has a hash of its files, which must not be guessable. */
  readonly salt?: string
}

/** Whose a file is, and its permission bits. */
export interface FileOwner {
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/** What a registry wants before it gives out an image. */
export interface RegistryLogin {
  /** As in the name of an image, such as `ghcr.io` or `docker.io`. */
  readonly registry: string
  readonly username: string
  readonly password: string
}

/** A file of a writable folder, as a user has last deployed it. */
export interface DeployedFile {
  readonly path: string
  /** Null once the user has deleted it. */
  readonly base64: string | null
  /** The permission bits with which a host creates it. */
  readonly mode: number
  /** The id of the last edit that has written it. A host writes only the files in which two versions differ by this field. */
  readonly edit?: string
  /** That edit replaces the live file even if the application has changed it. */
  readonly overwrites?: true
  /** A deploy has created it, so a rollback may delete it. */
  readonly isAdded?: true
  /** It was seen only in the live folder. The application may have created it, so its absence elsewhere deletes nothing. */
  readonly isFound?: true
  /** The live folder had it before the user's did, and no deploy has written it. Its absence deletes nothing either. */
  readonly isFetched?: true
}

/** A writable folder whose edits a deploy applies to the live data. */
export interface DeployedFolder {
  /** Of its data item. */
  readonly key: string
  readonly files: readonly DeployedFile[]
  /** Its last edit, with the name of the bundle that the plan has compared it to. */
  readonly edit?: { readonly id: string; readonly after: string }
}

/** All that a host needs to run a project. Any of it may be secret, so it is stored sealed and never shown. */
export interface Bundle {
  /** The Compose files among `files`. Each is merged over those before it. The first lies in the folder of the project, as does `.env`. */
  readonly composeFiles: readonly string[]
  readonly files: readonly ProjectFile[]
  /** The variables of the caller's environment that the files use. They take precedence over `.env`. */
  readonly variables: Readonly<Record<string, string>>
  readonly logins: readonly RegistryLogin[]
  /** The read-only relative folders that are data, because the user has excluded them from a standby. */
  readonly unshipped?: readonly string[]
  /** The agent adds this field when it plans the deploy. Absent if no folder is compared, and before 0.8.0. */
  readonly writable?: readonly DeployedFolder[]
}

/** What a project that follows a source keeps of the caller's environment. It is stored sealed, too. */
export type CallerEnvironment = Pick<Bundle, 'variables' | 'logins'>

/** A place where containers keep what must outlast them. */
export interface DataItem {
  /**
   * The same in all versions: `volume:NAME` as the file calls it, `folder:PATH` below the project, `path:/PATH` of the host, or
   * `anonymous:SERVICE:/TARGET`, also for a `VOLUME` of an image.
   */
  readonly key: string
  /**
   * `local` ties the project to its host. `shared`: all hosts see the same. `disposable`: it may begin empty. `excluded`: it stays on
   * one host, and the project runs without it on the others (`ExcludedItem`).
   */
  readonly scope: 'local' | 'shared' | 'disposable' | 'excluded'
  /** A read-only folder of `Bundle.unshipped`. It stays data after its exclusion has ended. */
  readonly isUnshipped?: true
  /** The services that mount it. */
  readonly services: readonly string[]
  /** For a named volume: what the file says about it. `name` is null unless the file chooses the engine's name. */
  readonly volume?: {
    readonly name: string | null
    readonly isExternal: boolean
    readonly hasDriver: boolean
  }
}

/** One mount of a service. */
export interface MountShape {
  readonly target: string
  /** Of its data item; null for a file of the version, a part of the system, or memory. */
  readonly key: string | null
  /** The folder within the item that it mounts, if not the whole. */
  readonly subpath?: string
}

/** When a service runs, and for how long at most. */
export interface JobSchedule extends CronTimes {
  readonly timeoutMs: number
}

/** The facts that decide where and when a job runs (`job-rule.ts`). */
export interface JobRule {
  /** The services other than jobs that the job depends on or names as a host, directly or through other services. */
  readonly uses: readonly string[]
  /** The job acts on its host: it is privileged, or shares a namespace or a folder for sockets with another service. */
  readonly preparesHost: boolean
  /** The job mounts the socket of Docker. In a project on all hosts, it counts as preparing its host. */
  readonly controlsDocker?: true
  /** The job can run while all other services still have the previous version, and so before a canary. */
  readonly isEarly: boolean
}

/** What placement and updates need to know about a service. */
export interface ServiceShape {
  readonly name: string
  /** As the file names it. */
  readonly image: string
  /** Why two containers of it cannot run on one host, such as `it publishes port 8080`; null if they can. */
  readonly stopsFirst: string | null
  /** Whether Traefik sends it requests. */
  readonly isRouted: boolean
  /** It runs to its end, as a migration does. */
  readonly isJob: boolean
  /** Of a job without a schedule. Absent if a member of the cluster ran a release before 0.8.0 at the deploy. */
  readonly jobRule?: JobRule
  /** The job runs at these times, not with each version, and has no container in between. */
  readonly schedule?: JobSchedule
  /** The fixed ports that it takes on its host, such as `8080/tcp`. */
  readonly ports: readonly string[]
  /** The same ports in detail. Absent if there is none. It is added later to the versions from before 0.8.0. */
  readonly published?: readonly PublishedRange[]
  /** It has `network_mode: host`, so it may listen on ports that the files do not name. */
  readonly isOnHostNetwork?: true
  /** It has an `ipv4_address` in a network that spans hosts, so only one host may run it. */
  readonly hasFixedAddress?: true
  /** All that the files mount into it. A `VOLUME` of its image at one of these targets makes no volume. */
  readonly mounts?: readonly MountShape[]
  /** The keys of the volumes and absolute paths that it mounts only read-only. Absent if there is none, and in versions from before 0.8.0. */
  readonly onlyReads?: readonly string[]
  /** The services whose addresses it may keep. They form no circle with `depends_on`. Absent in the versions of 0.2.0. */
  readonly reliesOn?: readonly string[]
  /** The `uid`, `gid` and `mode` of its secrets and configs are applied. The versions of 0.2.0 go on without. */
  readonly setsOwners?: true
  /** The memory that its containers on one host reserve together. Absent if they reserve none, and in versions from before 0.5.0. */
  readonly memoryBytes?: number
  /** Its `deploy.update_config.parallelism`: how many copies are updated at a time, or 0 for no limit. */
  readonly parallelism?: number
  /** Its `deploy.update_config.failure_action` forbids a rollback for a crash after the update. */
  readonly skipsProbation?: true
  /** A label keeps its image out of automatic updates. Absent in versions from before 0.8.0. */
  readonly skipsAutoUpdate?: true
}

/** How a version keeps names apart that would collide. */
export interface DistinctNames {
  /** The services whose names in the catalog and in Traefik end with a hash. */
  readonly suffixed: readonly string[]
  /** The names of `links`, in lower case, that hold only for the service that has the link. */
  readonly privateLinks: readonly string[]
}

/** What the files of a project say, without anything secret. */
export interface ProjectShape {
  readonly services: readonly ServiceShape[]
  /** Only hosts see the `VOLUME`s of images, so those are here only if the files give them a scope. */
  readonly data: readonly DataItem[]
  /** The names of the cluster's secrets that it uses. */
  readonly secrets: readonly string[]
  /** The sources that its services mount, by the key of the volume that stands for each. Absent if there is none. */
  readonly sources?: Readonly<Record<string, string>>
  /** The paths that hosts mount in place of the sources that lie behind a declared link, by those sources. Absent if there is none. */
  readonly symlinks?: Readonly<Record<string, string>>
  /** The names of its external networks that the cluster creates, and that span hosts. Absent if there is none. */
  readonly networks?: readonly string[]
  /** What `deploy --domain` has added to the files. Absent without a domain. */
  readonly routing?: Routing
  /** Variables that are not set count as empty, also in later deploys. */
  readonly allowsUnset?: true
  /** Absent if no variable differs by host, and in versions from before 0.8.0, which hosts therefore run as they did. */
  readonly byHost?: ByHost
  /** Absent if no names collide, and in versions from before 0.8.0. */
  readonly names?: DistinctNames
  /**
   * The project was restored beside its original, and shares no routes, ports, names or data with it, whatever its files say. That of
   * a `verification` also reaches nothing outside itself, and is removed when it has got healthy or has failed.
   */
  readonly isolation?: 'copy' | 'verification'
  /** The middlewares of its labels that may decide who gets in. Another project's middleware never stands in for one of them. */
  readonly guards?: readonly string[]
  /** Its routes that have a guard. Absent if there is none, and in the history. The scheduler's node adds it to a live version that lacks it. */
  readonly guardedRoutes?: readonly GuardedRoute[]
  /** What its labels define under the names of guards. Absent if nothing, and until all members run 0.9.0. It is added like `guardedRoutes`. */
  readonly guardDefinitions?: readonly GuardDefinition[]
  /** The ports that stay closed in a version without `routing`, because a later version has closed them. */
  readonly closedPorts?: readonly ServicePort[]
  /** The services and data above are those of one group of this project. */
  readonly split?: SplitShape
}

/** An image that is the same on every host. */
export interface PinnedImage {
  /** What Compose gets: a tag of ours, the same for the same content. Unlike a digest it survives a copy between hosts. */
  readonly reference: string
  /** For an image of a registry: `sha256:…`, of its index if it has several platforms. */
  readonly digest?: string
  /** Such as `linux/amd64`, without a variant. Empty if the registry does not say. */
  readonly platforms: readonly string[]
  /** For an image that no registry has: the node that had it first. */
  readonly origin?: string
  /** For an image of `deploy --build`. */
  readonly build?: ImageBuild
}

/** What an image was built from, and what came of it. */
export interface ImageBuild {
  /** A hash, in hex, of its context, Dockerfile and arguments. */
  readonly source: string
  /** By platform. */
  readonly results: Readonly<Record<string, BuildResult>>
}

/** A built image of one platform. */
export interface BuildResult {
  /** As in `LocalImage`. Null in the plan of an image that is still to be built. */
  readonly content: string | null
  /** The hosts that keep it even if they do not run it. The first has built it, or got it from the caller. */
  readonly hosts: readonly string[]
}

/** One state of a project's files, images and secrets. Only the guards of the project can change it (`schedule/kept-guards.ts`). */
export interface Version {
  /** Counts from 1. */
  readonly number: number
  /** Names its sealed bundle. Several versions may share one. */
  readonly bundle: string
  readonly shape: ProjectShape
  /** By the name in the file. */
  readonly images: Readonly<Record<string, PinnedImage>>
  /** The revision of each secret, by name. */
  readonly secrets: Readonly<Record<string, string>>
  /** The secrets whose values come from a backup, each with the cluster's revision at the restore. Only a later revision replaces them. */
  readonly restoredSecrets?: Readonly<Record<string, string>>
  /** ISO 8601. */
  readonly at: string
  /** Who made it. */
  readonly by: string
  /** Such as `deploy`, `rollback to 3` or `the secret db_password changed`. */
  readonly cause: string
  /** The scheduler has created this version because the value of a secret had changed. */
  readonly isForSecrets?: true
  /** How often the guards of the project have changed its shape. Hosts then plan it anew. */
  readonly amendments?: number
  /** A user's rollback has created this version. Absent before 0.8.0. */
  readonly isRollback?: true
  /** The project's own address, if the version publishes ports on it. The version cannot run at another address. */
  readonly boundAddress?: string
  /** A rollback or a restore brings `boundAddress` back with this version. This is the address before that, or null for none. */
  readonly replacedAddress?: string | null
}

/** Words the key of a data item for users. Only the key of an unnamed volume changes. */
export function dataName(key: string, article: 'the ' | '' = 'the '): string {
  return key.replace(/^anonymous:([^:]+):(.*)$/s, `${article}unnamed volume at $2 of service "$1"`)
}
