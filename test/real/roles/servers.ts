import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { type Document, MongoClient } from 'mongodb'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import { reservePorts } from '../ports.ts'

/** Why a test with this program is skipped; false if it can run. */
export function lacking(program: string, from: string): string | false {
  const has = (name: string): boolean => spawnSync('sh', ['-c', `command -v ${name}`]).status === 0
  return has(program) && has('setpriv') ? false : `needs ${program} (${from}) and setpriv (util-linux)`
}

/** A database process, which may be killed and started again with the same data. It ends with this process. */
export class Server {
  readonly port: number
  readonly #command: readonly string[]
  readonly #probe: () => Promise<unknown>
  #child: ChildProcess | null = null

  constructor(port: number, command: readonly string[], probe: () => Promise<unknown>) {
    this.port = port
    this.#command = command
    this.#probe = probe
  }

  /** Resolves when it answers. @param more arguments for this run */
  async start(...more: readonly string[]): Promise<this> {
    this.#child = spawn('setpriv', ['--pdeathsig', 'KILL', ...this.#command, ...more], { stdio: 'ignore' })
    await until(this.#probe, { within: 60_000, why: `${this.#command[0]} answers on port ${this.port}` })
    return this
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  /** Sends a signal, and waits for the end. */
  async end(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#child
    this.#child = null
    if (child === null || child.exitCode !== null || child.signalCode !== null) return
    await Promise.all([once(child, 'exit'), child.kill(signal)])
  }
}

/** Makes servers on loopback that end with the test. */
export class Servers {
  readonly folder = mkdtempSync(join(tmpdir(), 'constellation-roles-'))
  readonly #ports = reservePorts()
  readonly #all: Server[] = []

  constructor(t: Test) {
    t.teardown(async () => {
      await Promise.all(this.#all.map((server) => server.end()))
      this.#ports.release()
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 })
    })
  }

  /** A Redis or a Sentinel with a configuration file of these lines, not started. */
  async redis(mode: 'redis' | 'sentinel', password: string, ...lines: readonly string[]): Promise<Server> {
    const [port, folder] = await this.#place()
    const file = join(folder, 'redis.conf')
    const own = mode === 'redis' ? ['appendonly yes', 'repl-diskless-sync-delay 0'] : []
    const login = password === '' ? [] : [`requirepass ${password}`]
    writeFileSync(
      file,
      [`port ${port}`, 'bind 127.0.0.1', `dir ${folder}`, ...login, ...own, ...lines, ''].join('\n'),
    )
    const command = ['redis-server', file, ...(mode === 'sentinel' ? ['--sentinel'] : [])]
    return this.#add(new Server(port, command, () => redisCall({ port, password }, 'ping')))
  }

  /** A mongod, not started. */
  async mongod(): Promise<Server> {
    const [port, folder] = await this.#place()
    const command = [
      'mongod',
      '--dbpath',
      folder,
      '--port',
      String(port),
      '--bind_ip',
      '127.0.0.1',
      '--nounixsocket',
    ]
    const small = [
      '--wiredTigerCacheSizeGB',
      '0.25',
      '--oplogSize',
      '50',
      '--setParameter',
      'diagnosticDataCollectionEnabled=false',
    ]
    return this.#add(new Server(port, [...command, ...small], () => mongoCommand({ port }, { ping: 1 })))
  }

  async #place(): Promise<readonly [port: number, folder: string]> {
    const port = await this.#ports.next()
    mkdirSync(join(this.folder, String(port)))
    return [port, join(this.folder, String(port))]
  }

  #add(server: Server): Server {
    this.#all.push(server)
    return server
  }
}

/** Where a client connects, by default on 127.0.0.1. */
export interface Place {
  readonly host?: string
  readonly port: number
  readonly password?: string
}

/** A connected client that does not connect again or repeat a command. */
export async function redisClient({ host = '127.0.0.1', port, password = '' }: Place): Promise<Redis> {
  const client = new Redis({
    host,
    port,
    password,
    protocol: 2,
    lazyConnect: true,
    retryStrategy: null,
    disconnectTimeout: 0,
  })
  client.on('error', () => {})
  await client.connect()
  return client
}

/** One command over a connection of its own. */
export async function redisCall(
  place: Place,
  command: string,
  ...args: readonly (string | number)[]
): Promise<unknown> {
  const client = await redisClient(place)
  return client.call(command, ...args).finally(() => client.disconnect())
}

/** A client of this one address that repeats no write. With a password it is the user `root`. */
export function mongoClient({ host = '127.0.0.1', port, password }: Place): MongoClient {
  return new MongoClient(`mongodb://${host}:${port}`, {
    directConnection: true,
    retryWrites: false,
    serverSelectionTimeoutMS: 2000,
    minHeartbeatFrequencyMS: 50,
    ...(password !== undefined && { auth: { username: 'root', password } }),
  })
}

/** One command over a connection of its own. */
export async function mongoCommand(place: Place, command: Document, database = 'admin'): Promise<Document> {
  const client = mongoClient(place)
  return client
    .db(database)
    .command(command)
    .finally(() => client.close())
}
