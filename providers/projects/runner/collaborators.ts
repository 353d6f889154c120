import type { Logger } from 'pino'
import type { Timers } from '../../../runtime/clock.ts'
import type { Share } from '../../docker/catalog/shares.ts'
import type { DockerEngine } from '../../docker/engine/docker-engine.ts'
import type { Fence } from '../../guard/fence.ts'
import type { DataPlace, Project } from '../project.ts'
import type { ProjectStore } from '../store.ts'
import type { DataItem, FileOwner, Login, Version } from '../version.ts'
import type { Subnets } from './networks/subnets.ts'
import type { Compose } from './plan/compose-program.ts'

/** The images of this host. */
export interface Images {
  /** Gets those of a version that are missing, from a registry or from another host. @throws ProjectError, DockerError */
  fetch(
    version: Version,
    logins: readonly Login[],
    tell: (text: string) => void,
    signal: AbortSignal,
  ): Promise<void>
}

/** The data of projects on this host. */
export interface Data {
  /** The items of a version, with the `VOLUME`s of its images, which must be here. @throws DockerError */
  itemsOf(version: Version, signal: AbortSignal): Promise<readonly DataItem[]>
  /**
   * Where each item is on this host, by its key. It creates the new ones. Call it before each start. An item without a place is
   * mounted as its file says.
   * @throws ProjectError `PRJ_NO_DATA` if one that should be here is missing, or was left behind by a move
   */
  open(project: Project, version: Version, signal: AbortSignal): Promise<Readonly<Record<string, DataPlace>>>
  /** Has the engine write a file into a folder that exists, since the agent may not give one to another user. @throws DockerError */
  writeAs(owner: FileOwner, path: string, content: Buffer, signal: AbortSignal): Promise<void>
  /** Deletes the data of a project that is `removed-with-data`. Its containers must be gone. @throws DockerError */
  remove(project: Project, signal: AbortSignal): Promise<void>
}

/** How a copy waits for a source. */
export interface MountWait {
  /** The copy has run before, so any revision will do. */
  readonly isRepair: boolean
  /** Hears what it waits for, in words. */
  readonly tell: (text: string) => void
  readonly signal: AbortSignal
}

/** The sources that containers of this host mount. */
export interface Mounts {
  /** The parent of `current`. */
  folderOf(source: string): string
  /** Resolves when that folder has a release. From then on it gets each revision. @throws NotYet; the reason of the signal */
  open(source: string, wait: MountWait): Promise<void>
  /** Call it before each start. @throws NotYet if the folder has no release */
  require(source: string): Promise<void>
}

export type { Share }

/** The requests that Traefik sends to the containers of this host. Containers are named by their full ids. */
export interface Traffic {
  /** Replaces the shares of a project's containers. The others get what their labels say. The shares outlast the agent. */
  steer(project: string, shares: ReadonlyMap<string, Share>): Promise<void>
  /**
   * Resolves when every Traefik routes by what this host now says about these containers: their health and their shares. It gives
   * up on a Traefik that does not poll, so it ends in bounded time. It waits for nothing if none of them is a service.
   */
  applied(containers: readonly string[], signal: AbortSignal): Promise<void>
  /** Why the checks of a container keep requests from it, whatever its share; null if they pass, or if it runs and is no service. */
  problemOf(container: string): string | null
}

/** What all copies of a host work with. */
export interface RunnerCollaborators {
  readonly engine: Pick<DockerEngine, 'use' | 'start' | 'stop'>
  /** Null while this host has none. */
  readonly compose: () => Compose | null
  readonly store: Pick<ProjectStore, 'bundle' | 'secretValue'>
  readonly subnets: Pick<Subnets, 'create'>
  readonly images: Images
  readonly data: Data
  readonly mounts: Mounts
  readonly traffic: Traffic
  readonly fence: Fence
  /** Whether a copy on another host can take all requests now. */
  readonly isServedElsewhere: (project: Project) => boolean
  /** Hears that `Runner.secretsOf` knows more about the containers of a project. */
  readonly onSecretsKnown: (project: string) => void
  readonly timers: Timers
  readonly log: Logger
}
