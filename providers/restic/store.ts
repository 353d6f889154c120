import { mkdtemp, rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { connectHelper } from '../helpers/exchange.ts'
import { HELPER_PATHS, mountOf } from '../helpers/mounts.ts'
import type { RootContainers } from './containers.ts'
import { ResticError } from './errors.ts'

interface Server {
  readonly dataDir: string
  /** Resolves with the folder of the socket when the server listens. */
  readonly folder: Promise<string>
  readonly ended: AbortController
  readonly idle: NodeJS.Timeout
  readonly sockets: Set<Socket>
}

/** The calls of one backup share a container. */
export interface StoreOptions {
  /** Returns `projects.data_dir`. */
  readonly dataDir: () => string
  /** Is awaited before a helper may create that folder. */
  readonly prepareDataDir?: ((signal: AbortSignal) => Promise<void>) | undefined
}

const IDLE_MS = 30_000

/** Runs the server for the repositories on this host's disks (`helper/rest-server.ts`) while it has connections. */
export class RepositoryStore {
  readonly #containers: RootContainers
  readonly #dataDir: () => string
  readonly #prepareDataDir: StoreOptions['prepareDataDir']
  #server: Server | null = null

  constructor(containers: RootContainers, { dataDir, prepareDataDir }: StoreOptions) {
    this.#containers = containers
    this.#dataDir = dataDir
    this.#prepareDataDir = prepareDataDir
  }

  /** @throws ResticError or DockerError */
  async connect(): Promise<Socket> {
    if (this.#server?.dataDir !== this.#dataDir() || this.#server.ended.signal.aborted)
      this.#server = this.#start()
    const { folder, ended, idle, sockets } = this.#server
    idle.refresh()
    const socket = await connectHelper(await folder)
    if (socket === null) {
      ended.abort()
      throw new ResticError('RESTIC_AWAY', 'the container that stores backups has ended; try again')
    }
    sockets.add(socket)
    return socket.once('close', () => {
      sockets.delete(socket)
      idle.refresh()
    })
  }

  #start(): Server {
    const dataDir = this.#dataDir()
    const ended = new AbortController()
    const sockets = new Set<Socket>()
    const idle = setTimeout(() => {
      if (sockets.size === 0) ended.abort()
    }, IDLE_MS).unref()
    const { promise: folder, resolve, reject } = Promise.withResolvers<string>()
    void this.#run(dataDir, resolve, ended.signal)
      .catch(reject)
      .finally(() => ended.abort())
    return { dataDir, folder, ended, idle, sockets }
  }

  async #run(dataDir: string, onListening: (folder: string) => void, signal: AbortSignal): Promise<void> {
    await this.#containers.prepare()
    await this.#prepareDataDir?.(signal)
    const path = await mkdtemp(join(this.#containers.socketsFolder, 'store-'))
    const helper = this.#containers.helper('serveStore', dataDir)
    const mounts = [...(helper.mounts ?? []), mountOf({ path }, HELPER_PATHS.socket)]
    // A network share that hangs must leave threads for the other targets.
    const env = { UV_THREADPOOL_SIZE: '32' }
    await this.#containers
      .demand({ ...helper, mounts, env, capabilities: [] }, signal, () => onListening(path))
      .finally(() => rm(path, { recursive: true, force: true }))
  }
}
