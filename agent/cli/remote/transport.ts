import { get } from 'node:http'
import type { Duplex } from 'node:stream'
import { messageOf } from '../../../runtime/errors.ts'
import { abortable } from '../../../runtime/wait.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import type { AgentConnection, AgentTransport } from './agent-transport.ts'
import { formatSshHost, type SshHost } from './hosts.ts'
import { SshLogin } from './login.ts'
import { RELAY_COMMAND } from './protocol.ts'
import { sshArguments } from './ssh.ts'

const ANSWER_MS = 5000
/** A command that polls must not log in so often that a firewall bans the user: `ufw limit` allows five logins in 30 s. */
const LOGIN_PAUSE_MS = 7000
const NOTES_MAX = 200

interface HostLogin {
  readonly host: SshHost
  readonly login: SshLogin
  readonly startedMs: number
  hasServed: boolean
}

/** Connects a command to the first of several hosts whose agent is ready. It logs in at first use, and stays with a host until that fails. */
export class SshTransport implements AgentTransport {
  readonly #io: Pick<CliIo, 'env' | 'note'>
  readonly #sshOptions: readonly string[]
  readonly #logins = new Map<SshHost, HostLogin>()
  readonly #noted = new Set<string>()
  /** In the order in which they are tried next. */
  #hosts: readonly SshHost[]
  #search: Promise<HostLogin> | null = null
  #current: HostLogin | null = null
  #isClosed = false

  constructor(
    hosts: readonly SshHost[],
    io: Pick<CliIo, 'env' | 'note'>,
    sshOptions: readonly string[] = [],
  ) {
    this.#hosts = hosts
    this.#io = io
    this.#sshOptions = sshOptions
  }

  get address(): string {
    return `ssh://${(this.#current ? [this.#current.host] : this.#hosts).map(formatSshHost).join(',')}`
  }

  async connect(signal?: AbortSignal): Promise<AgentConnection> {
    const connecting = this.#connect()
    try {
      return await (signal ? abortable(connecting, signal) : connecting)
    } catch (error) {
      connecting.then(
        ({ socket }) => socket.destroy(),
        () => {},
      )
      throw signal?.aborted ? new CliError('CLI_ABORTED', 'stopped') : error
    }
  }

  /** Returns the first host whose agent is ready, or else answers at all. @throws CliError `CLI_FAILED` if there is none */
  async findHost(): Promise<SshHost> {
    return (await this.#find()).host
  }

  recheck(): void {
    if (this.#current !== null && this.#hosts.length > 1) void this.#find().catch(() => {})
  }

  close(): void {
    this.#isClosed = true
    for (const { login } of this.#logins.values()) login.close()
  }

  async #connect(): Promise<AgentConnection> {
    const open = async ({ login }: HostLogin): Promise<AgentConnection> => ({
      socket: await login.open(),
      user: login.user,
    })
    const chosen = await (this.#search ?? this.#current ?? this.#find())
    try {
      return await open(chosen)
    } catch {
      // Nothing has been sent yet, so even a write can go to another host.
      this.#hosts = [...this.#hosts.filter((host) => host !== chosen.host), chosen.host]
      return open(await this.#find()).catch((error) => {
        throw new CliError('CLI_FAILED', `cannot reach the agent at ${this.address}: ${messageOf(error)}`)
      })
    }
  }

  /** Concurrent requests share one search, and so one login. */
  #find(): Promise<HostLogin> {
    this.#search ??= this.#tryHosts().finally(() => {
      this.#search = null
    })
    return this.#search
  }

  async #tryHosts(): Promise<HostLogin> {
    const failures: string[] = []
    let fallback: { readonly found: HostLogin; readonly skipped: readonly string[] } | undefined
    for (const host of this.#hosts) {
      const found = await this.#loginTo(host)
      try {
        // A command that has lost its host may have lost the leader with it, and then no agent is ready for a moment.
        if ((await isReady(await found.login.open())) || this.#current !== null)
          return this.#use(found, failures)
        fallback ??= { found, skipped: [...failures] }
        failures.push(`${formatSshHost(host)}: its agent is not ready`)
      } catch (error) {
        failures.push(`${formatSshHost(host)}: ${messageOf(error)}`)
      }
    }
    // An agent without a quorum can still tell what is wrong.
    if (fallback !== undefined) return this.#use(fallback.found, fallback.skipped)
    throw new CliError('CLI_FAILED', `no agent answers through ssh. ${failures.join('; ')}`, {
      remedy: this.#remedy(),
    })
  }

  /** A login that is still open shows that ssh and sudo work, so that the agent is at fault. */
  #remedy(): string {
    const reached = this.#logins.values().find(({ login }) => !login.isClosed)
    return reached === undefined
      ? 'check that ssh logs in, and that the user may run `sudo constellation` there without a password'
      : `run \`constellation doctor --ssh ${formatSshHost(reached.host)}\` to see why the agent does not answer`
  }

  /** @param skipped says for each earlier host why it is not used */
  #use(found: HostLogin, skipped: readonly string[]): HostLogin {
    const { host } = found
    const before = this.#current?.host
    if (host !== before && (before !== undefined || skipped.length > 0)) {
      const why =
        before === undefined ? skipped.join('; ') : `lost the connection to ${formatSshHost(before)}`
      this.#io.note(`warning: ${why}; using ${formatSshHost(host)}`)
    }
    found.hasServed = true
    this.#current = found
    this.#hosts = [host, ...this.#hosts.filter((each) => each !== host)]
    return found
  }

  /** A login that has just failed is returned again, and fails again with the same reason. */
  async #loginTo(host: SshHost): Promise<HostLogin> {
    const known = this.#logins.get(host)
    if (
      known &&
      (!known.login.isClosed || (!known.hasServed && performance.now() - known.startedMs < LOGIN_PAUSE_MS))
    )
      return known
    const { env } = this.#io
    const args = await sshArguments(host, ['constellation', RELAY_COMMAND], env)
    if (this.#isClosed) throw new CliError('CLI_ABORTED', 'stopped')
    const login = new SshLogin([...this.#sshOptions, ...args], env, (line) => this.#noteOnce(line))
    const made = { host, login, startedMs: performance.now(), hasServed: false }
    this.#logins.set(host, made)
    return made
  }

  #noteOnce(line: string): void {
    if (line === '' || this.#noted.has(line)) return
    if (this.#noted.size >= NOTES_MAX) this.#noted.clear()
    this.#noted.add(line)
    this.#io.note(line)
  }
}

/** @throws Error without an answer, because the kernel also accepts connections for an agent that hangs */
function isReady(socket: Duplex): Promise<boolean> {
  const options = {
    path: '/readyz',
    headers: { host: '127.0.0.1' },
    createConnection: () => socket,
    signal: AbortSignal.timeout(ANSWER_MS),
  }
  return new Promise((resolve, reject) => {
    get(options, (answer) => resolve(answer.resume().statusCode === 200)).on('error', () =>
      reject(new Error('its agent does not answer')),
    )
  })
}
