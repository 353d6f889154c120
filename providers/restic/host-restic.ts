/*
 * The agent is unprivileged, so the host's restic runs as root in a one-off container for each command. It reaches S3 and SFTP by
 * itself. For a peer or a path it speaks its REST protocol to the agent, which passes the bytes on to the store of that host.
 */

import type { Socket } from 'node:net'
import { join } from 'node:path'
import { abortable } from '../../runtime/wait.ts'
import type { RootCommand } from '../helpers/command.ts'
import type { HostPlace } from '../helpers/mounts.ts'
import { mountOf } from '../helpers/mounts.ts'
import { RootContainers, type RootContainersCollaborators, type RootContainersOptions } from './containers.ts'
import { encodeError } from './errors.ts'
import { type FileLook, PLACE_PATH } from './file-entry.ts'
import { HostRepository } from './host-repository.ts'
import { watchMappedWrites } from './mapped-writes.ts'
import { splice } from './relay.ts'
import {
  type PartsSurvey,
  type PathSwap,
  type Repository,
  type RepositoryAccess,
  type Restic,
  type ResticPart,
  SNAPSHOT_ROOT,
} from './repository.ts'
import { ResticRunner } from './runner.ts'
import { RepositoryStore, type StoreOptions } from './store.ts'
import { resticVersion } from './version.ts'

type HostResticOptions = RootContainersOptions & StoreOptions

interface HostResticCollaborators extends RootContainersCollaborators {
  /** Opens a socket to `serve` of another host. */
  readonly connect: (node: string, signal: AbortSignal) => Promise<Socket>
}

const REFUSAL_MS = 10_000

export class HostRestic implements Restic {
  readonly #containers: RootContainers
  readonly #store: RepositoryStore
  readonly #runner: ResticRunner

  constructor(options: HostResticOptions, collaborators: HostResticCollaborators) {
    this.#containers = new RootContainers(options, collaborators)
    this.#store = new RepositoryStore(this.#containers, options)
    this.#runner = new ResticRunner(options.node, this.#containers, (node, signal) =>
      node === options.node ? this.#store.connect() : collaborators.connect(node, signal),
    )
  }

  open(access: RepositoryAccess, isProof = false): Repository {
    return new HostRepository(access, this.#runner, this.#containers, isProof)
  }

  version(): Promise<string | null> {
    return resticVersion()
  }

  survey(
    parts: readonly ResticPart[],
    excludes: readonly string[],
    signal: AbortSignal,
  ): Promise<PartsSurvey> {
    const mounts = parts.map(({ place, path }) => mountOf(place, join(SNAPSHOT_ROOT, path), true))
    const command = this.#containers.helper('surveyParts', excludes)
    return this.#resultOf({ ...command, mounts, capabilities: [], isBackground: true }, signal)
  }

  lookAt(place: HostPlace, subpath: string, isListed: boolean, signal: AbortSignal): Promise<FileLook> {
    const command = this.#containers.helper('lookAt', subpath, isListed)
    return this.#resultOf(
      { ...command, mounts: [mountOf(place, PLACE_PATH, true)], capabilities: [] },
      signal,
    )
  }

  putInPlace(
    ...[place, { staged, subpath, takesOwners }, signal]: Parameters<Restic['putInPlace']>
  ): Promise<void> {
    const command = this.#containers.helper('putInPlace', staged, subpath, takesOwners)
    const capabilities = ['CHOWN', 'FOWNER', 'FSETID']
    return this.#containers.demand({ ...command, mounts: [mountOf(place, PLACE_PATH)], capabilities }, signal)
  }

  sweep(signal: AbortSignal): Promise<void> {
    return abortable(this.#containers.prepare(), signal)
  }

  watchWrites(
    places: readonly HostPlace[],
    signal: AbortSignal,
  ): Promise<(signal: AbortSignal) => Promise<boolean>> {
    return watchMappedWrites(this.#containers, places, signal)
  }

  planSwap(path: string, id: string, signal: AbortSignal): Promise<PathSwap> {
    return this.#resultOf(this.#containers.helper('planSwap', path, id), signal)
  }

  completeSwap(swap: PathSwap, signal: AbortSignal): Promise<void> {
    return this.#containers.demand(this.#containers.helper('completeSwap', swap), signal)
  }

  discardSwap(swap: PathSwap, signal: AbortSignal): Promise<void> {
    return this.#containers.demand(this.#containers.helper('discardSwap', swap), signal)
  }

  /** Serves a connection of a host that stores its backups here, until it closes. Never rejects. */
  async serve(socket: Socket): Promise<void> {
    if (socket.destroyed) return
    const closed = new Promise((resolve) => socket.on('error', () => {}).once('close', resolve))
    try {
      splice(socket, await this.#store.connect())
    } catch (error) {
      socket.setTimeout(REFUSAL_MS, () => socket.destroy())
      socket
        .resume()
        .end(`HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\n\r\n${encodeError(error)}`)
    }
    await closed
  }

  /** Ends all calls, and waits until their containers are gone. */
  stop(): Promise<void> {
    return this.#containers.stop()
  }

  async #resultOf<Result>(task: RootCommand, signal: AbortSignal): Promise<Result> {
    const lines: string[] = []
    await this.#containers.demand(task, signal, (line) => lines.push(line))
    return JSON.parse(lines.join(''))
  }
}
