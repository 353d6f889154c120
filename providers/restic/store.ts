import type { Socket } from 'node:net'
import { SocketHelper } from '../helpers/socket-helper.ts'
import { ResticError } from './errors.ts'
import { type BackupHelpers, SERVING_ENV } from './helpers.ts'

interface Server {
  readonly dataDir: string
  readonly helper: SocketHelper
  /** The timer that stops an unused server. It begins at the first connection, because a slow host takes long to start the helper. */
  idle?: NodeJS.Timeout
  readonly sockets: Set<Socket>
}

export interface StoreOptions {
  /** Returns `projects.data_dir`. */
  readonly dataDir: () => string
  /** Creates `projects.data_dir`. It is awaited before a helper container would create that folder itself. */
  readonly prepareDataDir?: ((signal: AbortSignal) => Promise<void>) | undefined
}

/** The server stays this long without a connection, so that the calls of one backup share a container. */
const IDLE_MS = 30_000
const START_MS_MAX = 180_000
const WAITING_MS = 5_000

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

  /**
   * Connects to the server, and starts it if necessary.
   * @param onWaiting is called every few seconds while the server starts
   * @throws ResticError or DockerError
   */
  async connect(onWaiting: () => void): Promise<Socket> {
    if (this.#server?.dataDir !== this.#dataDir() || this.#server.helper.isStopped)
      this.#server = this.#start()
    const server = this.#server
    const { helper, sockets } = server
    server.idle?.refresh()
    const giveUp = setTimeout(() => helper.stop(), START_MS_MAX).unref()
    const waiting = setInterval(onWaiting, WAITING_MS).unref()
    const socket = await helper.connect().finally(() => {
      clearInterval(waiting)
      clearTimeout(giveUp)
    })
    if (socket === null)
      throw new ResticError('RESTIC_AWAY', 'the container that stores backups has ended; try again')
    sockets.add(socket)
    server.idle ??= setTimeout(() => sockets.size === 0 && helper.stop(), IDLE_MS).unref()
    return socket.once('close', () => {
      sockets.delete(socket)
      server.idle?.refresh()
    })
  }

  #start(): Server {
    const dataDir = this.#dataDir()
    const helper = new SocketHelper(this.#helpers, async (signal) => {
      await this.#prepareDataDir?.(signal)
      return { ...this.#helpers.commandFor('serveStore', dataDir), env: SERVING_ENV, capabilities: [] }
    })
    return { dataDir, helper, sockets: new Set() }
  }
}
