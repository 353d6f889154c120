import { addAbortListener } from 'node:events'
import { Redis } from 'ioredis'
import { messageOf } from '../../../runtime/errors.ts'
import type { DatabaseTarget } from '../driver.ts'
import { RoleError } from '../errors.ts'
import { guard } from '../guard.ts'
import { loginError } from '../login.ts'

/** The lines of `INFO`, or the pairs of an answer such as that of `CONFIG GET`. */
export type RedisFields = ReadonlyMap<string, string>

/** One connection to a Redis or a Sentinel. It does not connect again. Its calls reject with `ROL_LOGIN` or `ROL_BUSY` where that fits. */
export class RedisConnection {
  readonly #client: Redis
  readonly #target: DatabaseTarget
  #answered = (): void => {}
  #failure: unknown
  #hasLogin = false

  private constructor(target: DatabaseTarget) {
    this.#target = target
    this.#client = new Redis({
      host: target.host,
      port: target.port,
      protocol: 2,
      lazyConnect: true,
      retryStrategy: null,
      enableOfflineQueue: false,
      enableReadyCheck: false,
      disableClientInfo: true,
      disconnectTimeout: 0,
    })
    // Calls only reject with "Connection is closed".
    this.#client.on('error', (error) => {
      this.#failure = error
    })
  }

  /** Opens a connection that lasts until the signal aborts. */
  static async open(target: DatabaseTarget, signal: AbortSignal): Promise<RedisConnection> {
    signal.throwIfAborted()
    const connection = new RedisConnection(target)
    const client = connection.#client
    addAbortListener(signal, () => client.disconnect())
    await client.connect().catch((error: unknown) => Promise.reject(connection.#failure ?? error))
    connection.#answered = guard(client.stream)
    // The library would throw what an odd answer causes on the next tick, where it ends the process. Now it ends the connection.
    Reflect.get(client, 'dataHandler').dispatch = (handle: () => void): void => handle()
    return connection
  }

  /** Whether the server has asked for the password and accepted it. */
  get hasLogin(): boolean {
    return this.#hasLogin
  }

  /** Sends a command. It logs in only if the server refuses the command, so a server without a password never gets one. */
  async call(command: string, ...args: readonly (string | number)[]): Promise<unknown> {
    const { login } = this.#target
    const send = (): Promise<unknown> => this.#client.call(command, ...args).finally(this.#answered)
    try {
      return await send().catch(async (error: unknown) => {
        if (this.#hasLogin || login.password === '' || !/^NO(AUTH|PERM)/.test(messageOf(error))) throw error
        await this.#client.call('auth', ...(login.user === '' ? [] : [login.user]), login.password)
        this.#hasLogin = true
        return send()
      })
    } catch (error) {
      const said = messageOf(error)
      if (/^(NOAUTH|NOPERM|WRONGPASS|DENIED|ERR invalid password)/.test(said))
        throw loginError(login, said.startsWith('DENIED') ? 'Redis runs in protected mode' : said)
      throw /^(BUSY|ERR max number of clients)/.test(said)
        ? new RoleError('ROL_BUSY', said)
        : (this.#failure ?? error)
    }
  }

  /** The fields of `INFO`. */
  async info(): Promise<RedisFields> {
    const lines = String(await this.call('info')).matchAll(/^(\w+):(.*?)\r?$/gm)
    return new Map([...lines].map(([, key = '', value = '']) => [key, value]))
  }

  /** Calls `listener` with each message of a channel. The connection then takes no other commands. */
  async subscribe(channel: string, listener: (message: string) => void): Promise<void> {
    this.#client.on('message', (_channel: string, message: string) => {
      this.#answered()
      listener(message)
    })
    await this.call('subscribe', channel)
  }

  /** Calls `listener` once when the connection has ended. */
  onEnd(listener: () => void): void {
    this.#client.once('end', listener)
  }
}

/** Reads a list of names and values. */
export function pairsOf(answer: unknown): RedisFields {
  const list = Array.isArray(answer) ? answer.map(String) : []
  return new Map(list.flatMap((name, at) => (at % 2 === 0 ? [[name, list[at + 1] ?? '']] : [])))
}
