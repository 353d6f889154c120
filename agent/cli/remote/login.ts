import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { type ClientHttp2Session, connect } from 'node:http2'
import { createInterface } from 'node:readline'
import { Duplex } from 'node:stream'
import type { CliIo } from '../io.ts'
import { EXIT_NO_RIGHTS, GREETING, joinPipes, PING_MS, SESSION_OPTIONS, WINDOW_BYTES } from './protocol.ts'
import { EXIT_SSH_FAILED } from './ssh.ts'

/** As long as sshd waits for a password by default. */
const LOGIN_MS_MAX = 120_000
const MISSED_PINGS_MAX = 10
/** How long the last words of ssh are awaited. A process that it has started may keep its pipes open. */
const LAST_WORDS_MS = 200
const GREETING_CHARS_MAX = 512
const CONNECTION_LOST = 'the connection was lost'
const EXIT_REASONS: ReadonlyMap<number | null, string> = new Map([
  [64, 'its constellation is older than 0.6.0, so upgrade it'],
  [EXIT_NO_RIGHTS, 'sudo was refused'],
  [127, 'constellation is not installed there, or not on the PATH'],
  [EXIT_SSH_FAILED, 'ssh could not log in'],
])

/** One ssh process with a relay at its other end. It carries any number of connections to the agent of that host. */
export class SshLogin {
  /** The name under which the host knows the user. It is set once `open` has succeeded. */
  user = ''
  readonly #child: ChildProcessWithoutNullStreams
  readonly #ready = Promise.withResolvers<ClientHttp2Session>()
  #session: ClientHttp2Session | undefined
  #timer: NodeJS.Timeout
  #isClosed = false

  /** Starts ssh, which asks its questions on the terminal. `note` receives the other lines that it prints. */
  constructor(args: readonly string[], env: CliIo['env'], note: (line: string) => void) {
    const child = spawn('ssh', ['-T', ...args], { env })
    this.#child = child
    this.#ready.promise.catch(() => {})
    this.#timer = setTimeout(() => this.close('the login took too long'), LOGIN_MS_MAX)
    const ended = (code: number | null): void =>
      this.close(EXIT_REASONS.get(code) ?? 'ssh ended without starting constellation')
    child.on('error', ({ message }) => this.close(message)).once('close', ended)
    child.once('exit', (code) => setTimeout(ended, LAST_WORDS_MS, code).unref())
    child.stdin.on('error', () => {})
    createInterface({ input: child.stderr }).on('line', note)
    this.#awaitGreeting()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Opens a connection to the agent. @throws Error with the reason, in which case the agent has received nothing */
  async open(): Promise<Duplex> {
    const session = await this.#ready.promise
    if (session.destroyed) throw new Error(CONNECTION_LOST)
    const stream = session.request({ ':method': 'CONNECT', ':authority': 'agent:80' }).on('error', () => {})
    const status = await new Promise((resolve) => {
      stream.once('response', (headers) => resolve(headers[':status'])).once('close', () => resolve(null))
    })
    if (status === 200) return asSocket(stream)
    stream.destroy()
    if (status === 403)
      throw new Error(
        'this user may not open the socket of its agent; log in as root, or unset CONSTELLATION_HTTP_ADDR there to use sudo',
      )
    throw new Error(status === null ? CONNECTION_LOST : 'its agent is not running, or has no http.socket')
  }

  /** Ends ssh and all connections. An `open` that waits for the login fails with `reason`. */
  close(reason = CONNECTION_LOST): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#ready.reject(new Error(reason))
    this.#session?.destroy()
    for (const pipe of this.#child.stdio) pipe?.destroy()
    this.#child.kill()
    this.#child.unref()
  }

  #awaitGreeting(): void {
    const { stdout } = this.#child
    let text = ''
    const read = (chunk: Buffer): void => {
      text = text.slice(-GREETING_CHARS_MAX) + chunk.toString('latin1')
      const found = new RegExp(`${GREETING}(.*)\n`).exec(text)
      if (found === null) return
      this.user = found[1] ?? ''
      stdout.off('data', read).pause()
      stdout.unshift(Buffer.from(text.slice(found.index + found[0].length), 'latin1'))
      this.#startSession()
    }
    stdout.on('data', read)
  }

  #startSession(): void {
    const { stdout, stdin } = this.#child
    const session = connect('http://agent', {
      ...SESSION_OPTIONS,
      createConnection: () => joinPipes(stdout, stdin),
    })
    this.#session = session
    session.on('error', () => this.close()).once('close', () => this.close())
    session.setLocalWindowSize(WINDOW_BYTES)
    // Counting ticks instead of time keeps a command that was suspended from blaming the host.
    let missed = 0
    stdout.on('data', () => {
      missed = 0
    })
    clearTimeout(this.#timer)
    this.#timer = setInterval(() => ++missed > MISSED_PINGS_MAX && this.close(), PING_MS)
    this.#ready.resolve(session)
  }
}

/**
 * Wraps a stream of HTTP/2 for the HTTP client, which writes its header and an empty body as one batch. Node 26 corrupts such a batch,
 * so the stream receives only single buffers that are not empty.
 */
function asSocket(stream: Duplex): Duplex {
  const socket = new Duplex({
    read: () => stream.resume(),
    // A failed write shows as an answer that ends early.
    write: (chunk: Buffer, _encoding, done) =>
      chunk.length === 0 ? done() : stream.write(chunk, () => done()),
    final: (done) => stream.end(() => done()),
    destroy(error, done) {
      stream.destroy()
      done(error)
    },
  })
  stream.on('data', (chunk) => socket.push(chunk) || stream.pause())
  for (const event of ['end', 'close']) stream.once(event, () => socket.push(null))
  // Interactive commands call this method of a socket.
  return Object.assign(socket, { setNoDelay: () => socket })
}
