/* The product's own classes drive restic, through its relay and its REST server. Only the containers are left out. */

import { execFile, spawn } from 'node:child_process'
import { createHash, hash } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { HELPER_PATHS } from '../../../../providers/helpers/mounts.ts'
import { SOCKET_NAME } from '../../../../providers/helpers/protocol.ts'
import { serveStore } from '../../../../providers/restic/helper/rest-server.ts'
import type { BackupHelpers } from '../../../../providers/restic/helpers.ts'
import { HostRepository } from '../../../../providers/restic/host-repository.ts'
import type { Repository, SaveRequest } from '../../../../providers/restic/repository.ts'
import { ResticRunner } from '../../../../providers/restic/runner.ts'
import { byLine } from '../../../../runtime/by-line.ts'
import { currentProcess } from '../../kernel/process.ts'

/** It never aborts. */
export const { signal } = new AbortController()
/** The path of the sample in a backup. */
export const TREE = 'volumes/a [b]*'
/** The time of all its files. */
export const MODIFIED = new Date('2020-01-02T03:04:05Z')
/** The size of its file `large`. */
export const LARGE_BYTES = 1_200_000

const PASSWORD = 'sesame'
const EXCLUDES = ['cache', 'volumes/*/video/*', '!volumes/*/video/family']

/** The paths below a folder, sorted. */
export function namesIn(folder: string): string[] {
  return fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()
}

function writeSample(root: string): void {
  const at = (path: string): string => join(root, path)
  for (const name of ['empty', 'inner/cache', 'video/films', 'video/family'])
    fs.mkdirSync(at(name), { recursive: true })
  for (const name of ['café', 'inner/db-shm', 'inner/cache/a', 'video/films/b', 'video/family/c'])
    fs.writeFileSync(at(name), name)
  fs.writeFileSync(at('large'), createHash('shake256', { outputLength: LARGE_BYTES }).digest())
  fs.linkSync(at('café'), at('inner/hard'))
  fs.symlinkSync('../nowhere', at('link'))
  fs.chownSync(at('large'), 70, 71)
  fs.chmodSync(at('large'), 0o6750)
  for (const name of ['', ...namesIn(root)]) fs.lutimesSync(at(name), MODIFIED, MODIFIED)
}

/** Runs the command of a container as a plain process. What the container would have mounted lies below the folder. */
function helpersIn(folder: string): BackupHelpers {
  const run: BackupHelpers['run'] = async ({ command, env, mounts }, { onOutput, onComplaint }, ended) => {
    const [program = '', ...args] = command.map((word) =>
      word.replace(/(?<=^|=|!)\/(backup|tmp)\b/, `${folder}$&`),
    )
    const mounted = mounts?.find(({ Target }) => Target === env?.RESTIC_REPOSITORY)
    const all = { PATH: process.env.PATH, ...env, ...(mounted && { RESTIC_REPOSITORY: mounted.Source }) }
    const child = spawn(program, args, { env: all, signal: ended })
    child.stderr.on('data', byLine(onComplaint))
    const [output, [code]] = await Promise.all([buffer(child.stdout), once(child, 'close')])
    await onOutput(args.includes('--json') ? Buffer.from(String(output).replaceAll(folder, '')) : output)
    return code
  }
  return { run } as BackupHelpers
}

/** A repository and a sample of files, both below one folder. */
export class Trial {
  readonly folder: string
  readonly repository: Repository
  readonly [Symbol.dispose]: () => void

  private constructor(folder: string, closeStore: () => void) {
    this.folder = folder
    this.repository = this.open(PASSWORD)
    this[Symbol.dispose] = closeStore
  }

  /** Writes the sample, and starts the REST server in this process. */
  static async begin(folder: string): Promise<Trial> {
    writeSample(join(folder, 'backup', TREE))
    // The whole path may be too long for the address of a socket.
    Object.assign(HELPER_PATHS, { host: '', socket: `/proc/self/fd/${fs.openSync(folder, 'r')}` })
    await serveStore(folder)
    // The server ends only at this signal.
    const closeStore = (currentProcess()?.handlers ?? process).listeners('SIGINT').at(-1)
    return new Trial(folder, closeStore as () => void)
  }

  open(password: string): Repository {
    const dial = async (): Promise<Socket> => {
      const socket = connect(join(HELPER_PATHS.socket, SOCKET_NAME))
      await once(socket, 'connect')
      return socket
    }
    const helpers = helpersIn(this.folder)
    const runner = new ResticRunner('n1', join(this.folder, 'tmp/cache'), helpers, dial)
    const access = { address: 'n1', name: 'shop', password, credential: null, hostKey: null }
    return new HostRepository(access, runner, helpers, false)
  }

  /** Saves the sample. */
  save(more: Partial<SaveRequest> = {}): ReturnType<Repository['save']> {
    const what = { parts: [], excludes: EXCLUDES, host: 'shop', tags: ['complete'], atMs: MODIFIED.getTime() }
    const how = { parent: null, isLive: false, isUrgent: false, onProgress() {} }
    return this.repository.save({ ...what, ...how, ...more }, signal)
  }

  /** Restores the sample, and returns the folder that has it. */
  async restore(id: string): Promise<string> {
    const target = join(this.folder, 'tmp/restore')
    fs.rmSync(target, { recursive: true, force: true })
    await this.repository.restore(id, [{ place: { volume: 'new' }, path: TREE }], () => {}, signal)
    return join(target, this.folder, 'backup', TREE)
  }

  /** Reads a file of the sample from a snapshot. */
  async digest(id: string, name: string): Promise<string> {
    return hash('sha256', await buffer(this.repository.read(id, `${TREE}/${name}`, signal)))
  }

  /** Starts restic on the folder of the repository, as a user does. */
  start(...args: string[]) {
    const env = { RESTIC_PASSWORD: PASSWORD, RESTIC_REPOSITORY: join(this.folder, '.backups/shop') }
    return promisify(execFile)('restic', ['--no-cache', ...args], { env: { PATH: process.env.PATH, ...env } })
  }

  /** The files of one type in the repository, the largest first. */
  files(type: 'data' | 'locks'): string[] {
    const folder = join(this.folder, '.backups/shop', type)
    const paths = namesIn(folder).flatMap((name) => (/[\da-f]{64}$/.test(name) ? join(folder, name) : []))
    return paths.sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)
  }
}
