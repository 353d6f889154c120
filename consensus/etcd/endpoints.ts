import type { EndpointStatus, EtcdSettings } from '../engines/types.ts'
import { Connection } from './connection.ts'

const UNKNOWN = { version: '', isOld: false, bytes: 0, bytesMax: 0, isQuotaAssumed: false, isFull: false }
const CLOSED = 'the connection to etcd is closed'

/** The endpoints of one etcd cluster. One is in use; after a failure the first that answers takes its place. */
export class Endpoints {
  readonly #settings: EtcdSettings
  readonly #open = new Map<string, Connection>()
  readonly #statuses = new Map<string, EndpointStatus>()
  #chosen: Connection | null = null
  #choosing: Promise<Connection> | null = null
  #isClosed = false

  constructor(settings: EtcdSettings) {
    this.#settings = settings
  }

  get statuses(): readonly EndpointStatus[] {
    return this.#settings.endpoints.flatMap((url) => this.#statuses.get(url) ?? [])
  }

  /** Asks every endpoint about itself. Never rejects. */
  async survey(): Promise<void> {
    await Promise.allSettled(this.#settings.endpoints.map((url) => this.#greet(url)))
  }

  /** The connection in use. @throws Error that says what is wrong with the endpoints */
  async connection(): Promise<Connection> {
    if (this.#chosen !== null) return this.#chosen
    this.#choosing ??= this.#choose().finally(() => {
      this.#choosing = null
    })
    return this.#choosing
  }

  /** Gives a connection up, by default the one in use. The next one logs in again. */
  drop(reason: Error, connection = this.#chosen): void {
    if (connection === null || this.#open.get(connection.url) !== connection) return
    this.#open.delete(connection.url)
    if (this.#chosen === connection) this.#chosen = null
    connection.close(reason)
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#open.values()) this.drop(new Error(CLOSED), connection)
  }

  async #choose(): Promise<Connection> {
    const { endpoints } = this.#settings
    if (endpoints.length === 0) throw new Error('etcd.endpoints is not set on this node')
    // An old member may lead etcd, and then it also spoils the reads through the others.
    const refused = () => this.statuses.filter(({ isOld, problem }) => isOld && problem !== null)
    if (this.#statuses.size === 0 || refused().length > 0) await this.survey()
    if (refused().length > 0) throw failureOf(refused())
    const first = await Promise.any(endpoints.map((url) => this.#greet(url))).catch(() => null)
    if (first === null || this.#open.get(first.url) !== first) throw failureOf(this.statuses)
    this.#chosen = first
    return first
  }

  async #greet(url: string): Promise<Connection> {
    let connection: Connection | null = null
    let status: EndpointStatus
    try {
      if (this.#isClosed) throw new Error(CLOSED)
      connection = this.#open.get(url) ?? new Connection(url, this.#settings)
      this.#open.set(url, connection)
      status = await connection.greet()
    } catch (error) {
      status = { ...UNKNOWN, url, problem: (error as Error).message }
    }
    this.#statuses.set(url, status)
    if (connection !== null && status.problem === null) return connection
    const failure = new Error(status.problem ?? CLOSED)
    this.drop(failure, connection)
    throw failure
  }
}

function failureOf(statuses: readonly EndpointStatus[]): Error {
  const byProblem = Map.groupBy(statuses, ({ problem }) => problem ?? CLOSED)
  const lines = [...byProblem].map(([problem, all]) => `${all.map(({ url }) => url).join(', ')}: ${problem}`)
  return new Error(lines.join('; '))
}
