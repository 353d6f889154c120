/*
 * The agent is unprivileged, so the host's restic runs as root in a one-off container for each command. It reaches S3 and SFTP by
 * itself. For a peer or a path it speaks its REST protocol to the agent, which passes the bytes on to the store of that host.
 */

import type { Socket } from 'node:net'
import { abortable } from '../../runtime/wait.ts'
import type { HostPlace } from '../pools/pool.ts'
import { RootContainers, type RootContainersCollaborators, type RootContainersOptions } from './containers.ts'
import { encodeError } from './errors.ts'
import { HostRepository } from './host-repository.ts'
import { watchMappedWrites } from './mapped-writes.ts'
import { splice } from './relay.ts'
import type { PathSwap, Repository, RepositoryAccess, Restic } from './repository.ts'
import { ResticRunner } from './runner.ts'
import { RepositoryStore, type StoreOptions } from './store.ts'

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

  open(access: RepositoryAccess): Repository {
    return new HostRepository(access, this.#runner, this.#containers)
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

  async planSwap(path: string, id: string, signal: AbortSignal): Promise<PathSwap> {
    const lines: string[] = []
    await this.#containers.demand(this.#containers.helper('planSwap', path, id), signal, (line) =>
      lines.push(line),
    )
    return JSON.parse(lines.join(''))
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
}
