import type { Socket } from 'node:net'
import { SocketHelper } from '../helpers/socket-helper.ts'
import { ResticError } from './errors.ts'
import type { BackupHelpers } from './helpers.ts'

interface Server {
  readonly dataDir: string
  readonly helper: SocketHelper
  readonly idle: NodeJS.Timeout
  readonly sockets: Set<Socket>
}

export interface StoreOptions {
  /** Returns `projects.data_dir`. */
  readonly dataDir: () => string
  /** Is awaited before a helper may create that folder. */
  readonly prepareDataDir?: ((signal: AbortSignal) => Promise<void>) | undefined
}

/** The server stays this long without a connection, so that the calls of one backup share a container. */
const IDLE_MS = 30_000

/** Runs the server for the repositories on this host's disks (`helper/rest-server.ts`) while it has connections. */
export class RepositoryStore {
  readonly #helpers: BackupHelpers
  readonly #dataDir: () => string
  readonly #prepareDataDir: StoreOptions['prepareDataDir']
  #server: Server | null = null

  constructor(helpers: BackupHelpers, { dataDir, prepareDataDir }: StoreOptions) {
    this.#helpers = helpers
    this.#dataDir = dataDir
    this.#prepareDataDir = prepareDataDir
  }

  /** Connects to the server, and starts it if necessary. @throws ResticError or DockerError */
  async connect(): Promise<Socket> {
    if (this.#server?.dataDir !== this.#dataDir() || this.#server.helper.isStopped)
      this.#server = this.#start()
    const { helper, idle, sockets } = this.#server
    idle.refresh()
    const socket = await helper.connect()
    if (socket === null)
      throw new ResticError('RESTIC_AWAY', 'the container that stores backups has ended; try again')
    sockets.add(socket)
    return socket.once('close', () => {
      sockets.delete(socket)
      idle.refresh()
    })
  }

  #start(): Server {
    const dataDir = this.#dataDir()
    const helper = new SocketHelper(this.#helpers, async (signal) => {
      await this.#prepareDataDir?.(signal)
      // A network share that hangs must leave threads for the other targets.
      const env = { UV_THREADPOOL_SIZE: '32' }
      return { ...this.#helpers.commandFor('serveStore', dataDir), env, capabilities: [] }
    })
    const sockets = new Set<Socket>()
    const idle = setTimeout(() => {
      if (sockets.size === 0) helper.stop()
    }, IDLE_MS).unref()
    return { dataDir, helper, idle, sockets }
  }
}
