import { hash, randomBytes } from 'node:crypto'
import { mkdir } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { systemClock } from '../../runtime/clock.ts'
import { readOrEmpty } from '../../runtime/read.ts'
import { pause } from '../../runtime/wait.ts'
import { mountOf } from '../helpers/mounts.ts'
import { type RootCommand, USAGE_LINE } from '../helpers/root-command.ts'
import { complaintIn, failureOf, ResticLockedError } from './complaints.ts'
import { ResticError } from './errors.ts'
import type { BackupHelpers } from './helpers.ts'
import { demandProgram, multicastHostsOf, type ResticLogin, s3Login, sftpLogin } from './logins.ts'
import { withRelay } from './relay.ts'
import type { RepositoryAccess } from './repository.ts'
import { parseTarget } from './target.ts'
import { TargetWatchdog } from './watchdog.ts'

/** One command of restic. */
export interface ResticCall extends Omit<RootCommand, 'command' | 'env' | 'hasNetwork' | 'program'> {
  readonly args: readonly string[]
  /** An application waits for this command, so a target that stops answering is given up within half a minute. */
  readonly isUrgent?: boolean
  /** An exit code besides 0 that is not a failure. */
  readonly tolerated?: number
  /** A warning that means a failure, although restic ends with 0. */
  readonly fatal?: RegExp
  /** Errors that are no failure, if restic has counted no others. */
  readonly harmless?: RegExp
  /** restic gets an empty cache, which is deleted afterwards. */
  readonly skipsCache?: boolean
  /** A store throws `RESTIC_BARE` if the target is an empty folder on its system disk. */
  readonly refusesBare?: boolean
  /** The command takes no lock and changes nothing, so restic may open a repository of this host as a folder. */
  readonly onlyReads?: boolean
  /** restic waits while a promise that this returns is pending. */
  readonly onOutput?: (bytes: Buffer) => void | Promise<void>
  readonly onComplaint?: (line: string) => void
  /** Returns a count that grows with progress. Without it, only restic's reads, writes and CPU time show that it does not hang. */
  readonly steps?: () => number
  /** Hears once a second how many bytes restic has written. */
  readonly onWritten?: (bytes: number) => void
}

/** Runs a command on one repository, and returns its exit code. */
export type RunRestic = (call: ResticCall) => Promise<number>
type DialStore = (node: string, signal: AbortSignal, onWaiting: () => void) => Promise<Socket>

const CACHE = '/tmp/cache'
const OWN_REPOSITORY = '/repository'
const FRESH_CACHE = `${CACHE}/fresh-`
const LOCK_WAIT_MS = 10_000
const EXIT_KILLED = 137
const COMPLAINTS_MAX = 50

/** Runs restic against any kind of target, and deals with the locks that it meets. */
export class ResticRunner {
  readonly node: string
  readonly #cacheFolder: string
  readonly #helpers: BackupHelpers
  readonly #dial: DialStore
  /** restic writes its host name into its locks. Each run has a name of its own, which begins with this. */
  readonly #prefix: string
  readonly #liveHostnames = new Set<string>()

  constructor(node: string, cacheFolder: string, helpers: BackupHelpers, dial: DialStore) {
    this.node = node
    this.#cacheFolder = cacheFolder
    this.#helpers = helpers
    this.#dial = dial
    // The machine id is part of the name, because another cluster may have a node of the same name.
    const identity = hash('sha256', [readOrEmpty('/etc/machine-id'), node, cacheFolder].join())
    this.#prefix = `${node.slice(0, 40)}-${identity.slice(0, 8)}-`
  }

  /** Returns the exit code. @throws ResticError or DockerError */
  async run(access: RepositoryAccess, call: ResticCall, signal: AbortSignal): Promise<number> {
    const tried = new Set<string>()
    const giveUpAt = systemClock.now() + LOCK_WAIT_MS
    for (;;) {
      try {
        return await this.#reach(access, call, signal)
      } catch (error) {
        if (!(error instanceof ResticLockedError)) throw error
        const { hostname, pid } = error
        const isDead = hostname.startsWith(this.#prefix) && !this.#liveHostnames.has(hostname)
        const holder = isDead ? hostname : 'others'
        // `unlock` removes locks older than 30 minutes, and those with its own host name whose process id is unused.
        const asHolder = { hostname, before: `while : & wait; [ $! -le ${Math.min(pid, 1000)} ]; do :; done` }
        if (!tried.has(holder))
          await this.#reach(access, { args: ['unlock'], ...(isDead && asHolder) }, signal)
        else if (systemClock.now() > giveUpAt || call.isUrgent) throw error
        // Two hosts that have run into each other must not try again in step.
        else await pause(1000 + 2000 * Math.random(), signal)
        tried.add(holder)
      }
    }
  }

  /** Returns the function that connects to the store of a host, or with null to that of this host. */
  dialerOf(node: string | null): (closed: AbortSignal, onWaiting: () => void) => Promise<Socket> {
    return (closed, onWaiting) => this.#dial(node ?? this.node, closed, onWaiting)
  }

  async #reach(access: RepositoryAccess, given: ResticCall, signal: AbortSignal): Promise<number> {
    const target = parseTarget(access.address)
    const call = { ...given, hosts: await multicastHostsOf(target) }
    const { name, password } = access
    demandProgram('restic', this.node)
    if (target.kind === 's3') return this.#execute(s3Login(target.address, access), password, call, signal)
    if (target.kind === 'sftp') {
      demandProgram('ssh', this.node)
      return this.#execute(sftpLogin(target, access), password, call, signal)
    }
    const stored = { name, path: target.path, refusesBare: call.refusesBare }
    return withRelay(this.dialerOf(target.node), stored, signal, ({ url, carriedBytes, folder }, ended) => {
      if (call.onlyReads && folder !== null && (target.node ?? this.node) === this.node) {
        const mounts = [...(call.mounts ?? []), mountOf({ path: folder }, OWN_REPOSITORY, true)]
        return this.#execute(
          { env: { RESTIC_REPOSITORY: OWN_REPOSITORY } },
          password,
          { ...call, mounts },
          ended,
        )
      }
      // The relayed bytes count as progress, because on a slow line the sockets' buffers drain long after restic's last write.
      const steps = (): number => carriedBytes() + (call.steps?.() ?? 0)
      return this.#execute({ env: { RESTIC_REPOSITORY: url } }, password, { ...call, steps }, ended)
    })
  }

  async #execute(
    login: ResticLogin,
    password: string,
    call: ResticCall,
    signal: AbortSignal,
  ): Promise<number> {
    await mkdir(this.#cacheFolder, { recursive: true, mode: 0o700 })
    const hostname = this.#prefix + randomBytes(4).toString('hex')
    const cache = call.skipsCache ? `${FRESH_CACHE}${randomBytes(4).toString('hex')}` : CACHE
    const rootCommand: RootCommand = {
      hostname,
      ...call,
      command: ['restic', `--cache-dir=${cache}`, ...(login.args ?? []), ...call.args],
      before: [login.before, call.before, call.skipsCache ? deletingAtExit(cache) : ''].join('\n'),
      env: { ...login.env, RESTIC_PASSWORD: password, RESTIC_PROGRESS_FPS: '1', TZ: 'UTC' },
      mounts: [mountOf({ path: this.#cacheFolder }, CACHE), ...(call.mounts ?? [])],
      hasNetwork: true,
    }
    const watchdog = new TargetWatchdog(call.isUrgent ?? false)
    const complaints: string[] = []
    let harmlessErrors = 0
    const { onOutput = () => {}, steps = () => 0 } = call
    const onComplaint = (line: string): void => {
      const [usage, read, written, ticks] = USAGE_LINE.exec(line) ?? []
      if (call.harmless?.test(line)) harmlessErrors++
      else if (usage === undefined) {
        if (complaints.push(complaintIn(line)) > COMPLAINTS_MAX) complaints.shift()
        watchdog.noteComplaint(line)
        call.onComplaint?.(line)
      } else if (written !== '') {
        watchdog.noteUsage({
          readBytes: Number(read),
          writtenBytes: Number(written),
          ticks: Number(ticks),
          steps: steps(),
        })
        call.onWritten?.(Number(written))
      }
    }
    this.#liveHostnames.add(hostname)
    try {
      const ended = AbortSignal.any([signal, watchdog.signal])
      const code = await this.#helpers.run(rootCommand, { onOutput, onComplaint }, ended)
      const isHarmless = code === 1 && complaints.includes(`Fatal: There were ${harmlessErrors} errors`)
      if ((isHarmless || [0, call.tolerated].includes(code)) && !call.fatal?.test(complaints.join('\n')))
        return code
      if (code === EXIT_KILLED)
        throw new ResticError(
          'RESTIC_FAILED',
          `restic was killed on ${this.node}, perhaps for lack of memory; see \`journalctl -k\` there, and try again`,
        )
      throw failureOf(complaints.length === 0 ? [`it has ended with code ${code}`] : complaints)
    } finally {
      this.#liveHostnames.delete(hostname)
    }
  }
}

/** Returns shell code that deletes a cache when the container ends, and now those that killed containers have left. */
function deletingAtExit(cache: string): string {
  return `trap 'rm -rf ${cache}' EXIT
find ${FRESH_CACHE}* -maxdepth 0 -mtime +2 -exec rm -rf {} + 2>/dev/null`
}
