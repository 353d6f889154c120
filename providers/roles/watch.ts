import type { Timers } from '../../runtime/clock.ts'
import { Loop } from '../../runtime/loop.ts'
import { within } from '../../runtime/wait.ts'
import type { ConnectToDatabase, DatabaseTarget, DriverContext, RoleAnswer, RoleDriver } from './driver.ts'
import { RoleError, withoutSecret } from './errors.ts'

const INTERVAL_MS = 500
/** A server that closes each connection after one answer must not make the agent spin. */
const WOKEN_MS = 25
/** For each of two attempts. */
const TIMEOUT_MS = 3000
/** Each refused login is a line in the log of the database. */
const LOGIN_RETRY_MS = 5000

interface WatchCollaborators extends Pick<DriverContext, 'mayHaveRival' | 'whoIs'> {
  readonly timers: Timers
  /** Imports the client library. */
  driver(): Promise<RoleDriver>
  /** Asked before each connection, so a new password needs no restart. */
  target(): Promise<DatabaseTarget>
  /** Hears of each result. */
  onResult(): void
}

/**
 * Asks one database for its role, twice a second over a kept connection. A failure counts only if a new connection fails too, so
 * neither a closed connection nor a pause of this process changes the result.
 */
export class RoleWatch {
  /** Null until it has been asked. */
  result: RoleAnswer | RoleError | null = null
  readonly #with: WatchCollaborators
  readonly #loop: Loop
  #connect: ConnectToDatabase | null = null
  #connection: { readonly abort: AbortController; readonly ask: Promise<() => Promise<RoleAnswer>> } | null =
    null
  #password = ''
  #waking = false

  constructor(collaborators: WatchCollaborators) {
    this.#with = collaborators
    this.#loop = new Loop(
      { retryMs: INTERVAL_MS },
      {
        timers: collaborators.timers,
        step: (signal) => this.#step(signal),
        failed: (error) => this.#show(withoutSecret(error, this.#password)),
      },
    )
  }

  start(): void {
    this.#loop.start()
  }

  async stop(): Promise<void> {
    const stopped = this.#loop.stop()
    this.#hangUp()
    await stopped
  }

  async #step(signal: AbortSignal): Promise<number> {
    this.#connect ??= (await this.#with.driver())({
      ...this.#with,
      now: () => this.#with.timers.now(),
      wake: () => this.#wakeSoon(),
    })
    let result = await this.#attempt(this.#connect, signal)
    const hadAnswer = this.result !== null && !(this.result instanceof RoleError)
    if (result instanceof RoleError && result.code === 'ROL_FAILED' && (hadAnswer || this.result === null))
      result = await this.#attempt(this.#connect, signal)
    const code = result instanceof RoleError ? result.code : null
    // A Redis that runs a long script refuses INFO, and stays what it is.
    if (!signal.aborted && !(code === 'ROL_BUSY' && hadAnswer && this.#connection !== null))
      this.#show(result)
    return code === 'ROL_LOGIN' ? LOGIN_RETRY_MS : INTERVAL_MS
  }

  async #attempt(connect: ConnectToDatabase, stopped: AbortSignal): Promise<RoleAnswer | RoleError> {
    if (stopped.aborted) return new RoleError('ROL_FAILED', 'the check has ended')
    const wasConnected = this.#connection !== null
    this.#connection ??= this.#dial(connect)
    const { ask, abort } = this.#connection
    const ended = Promise.withResolvers<never>()
    const end = (): void => ended.reject(new Error('the check has ended'))
    abort.signal.addEventListener('abort', end)
    try {
      const answer = Promise.race([ask.then((each) => each()), ended.promise])
      return await within(this.#with.timers, TIMEOUT_MS, answer, () => {
        throw new Error(`no answer within ${TIMEOUT_MS / 1000} s`)
      })
    } catch (thrown) {
      const error = withoutSecret(thrown, this.#password)
      if (error.code !== 'ROL_BUSY' || !wasConnected) this.#hangUp()
      return error
    } finally {
      abort.signal.removeEventListener('abort', end)
    }
  }

  #dial(connect: ConnectToDatabase): { abort: AbortController; ask: ReturnType<ConnectToDatabase> } {
    const abort = new AbortController()
    const ask = this.#with.target().then((target) => {
      this.#password = target.login.password
      return connect(target, abort.signal)
    })
    return { abort, ask }
  }

  #hangUp(): void {
    this.#connection?.abort.abort()
    this.#connection = null
  }

  #wakeSoon(): void {
    if (this.#waking || this.result instanceof RoleError) return
    this.#waking = true
    this.#with.timers.after(WOKEN_MS, () => {
      this.#waking = false
      this.#loop.wake()
    })
  }

  #show(result: RoleAnswer | RoleError): void {
    this.result = result
    this.#with.onResult()
  }
}
