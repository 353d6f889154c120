import { spawn } from 'node:child_process'
import { readUpTo } from '../../../../runtime/read.ts'
import { SourceError } from '../../errors.ts'
import type { GitLogin } from './login.ts'

/** git has ended with an error. The message is the end of what it said, without secrets. */
export class GitFailure extends Error {
  override readonly name = 'GitFailure'
}

interface RunOptions {
  /** The bare repository. */
  readonly repository?: string
  readonly input?: string
  /** Whether it is ended when it prints nothing for a while. */
  readonly mayStall?: boolean
  readonly signal?: AbortSignal
}

const SAID_CHARS_MAX = 16_384
const ANSWER_BYTES_MAX = 2 ** 20
const CONFIG = [
  'protocol.version=2',
  'core.hooksPath=/dev/null',
  'gc.auto=0',
  'maintenance.auto=false',
  // One pack for each fetch, in place of a file for each object.
  'fetch.unpackLimit=1',
  // Large files are streamed, and little of a pack is mapped at once.
  'core.bigFileThreshold=8m',
  'core.packedGitWindowSize=8m',
  'core.packedGitLimit=32m',
  'core.deltaBaseCacheLimit=32m',
  'pack.threads=1',
]
const ENV = {
  LC_ALL: 'C',
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_TERMINAL_PROMPT: '0',
  GIT_LITERAL_PATHSPECS: '1',
  GIT_NO_REPLACE_OBJECTS: '1',
  // A delta of a few bytes can describe a file of any size, which git would build in memory.
  GIT_ALLOC_LIMIT: '1g',
}

/** The git of this host, without the settings of the system and of any user, and without the environment of the agent. */
export class Git {
  readonly #login: GitLogin
  readonly #stallMs: number
  readonly #signal: AbortSignal

  constructor(login: GitLogin, stallMs: number, signal: AbortSignal) {
    this.#login = login
    this.#stallMs = stallMs
    this.#signal = signal
  }

  /** What a command prints. @throws as `stream` */
  async text(args: readonly string[], options: RunOptions = {}): Promise<string> {
    const tooLong = () => new SourceError('SRC_FAILED', `the answer to git ${args[0]} is too long`)
    return (await readUpTo(this.stream(args, options), ANSWER_BYTES_MAX, tooLong)).toString()
  }

  /**
   * Yields what a command prints. However it ends, git and all that it has started have ended before.
   * @throws GitFailure; SourceError `SRC_FAILED` if git is missing or stalls; the reason of a signal
   */
  async *stream(args: readonly string[], options: RunOptions = {}): AsyncGenerator<Buffer, void> {
    const { folder, env, config, secrets } = this.#login
    const stalled = new AbortController()
    const signal = AbortSignal.any([this.#signal, stalled.signal, options.signal ?? this.#signal])
    signal.throwIfAborted()
    const child = spawn('git', [...[...CONFIG, ...config].flatMap((entry) => ['-c', entry]), ...args], {
      cwd: folder,
      // With GIT_DIR it looks for no repository above its folder, whose settings would count.
      env: { ...ENV, ...env, PATH: process.env.PATH, HOME: folder, GIT_DIR: options.repository ?? 'none' },
      detached: true,
    })
    let [said, isClosed] = ['', false]
    let failure: NodeJS.ErrnoException | undefined
    child.once('error', (error) => (failure = error))
    const closed = new Promise<number | null>((resolve) => child.once('close', resolve))
    void closed.then(() => (isClosed = true))
    const kill = () => {
      if (!isClosed && child.pid !== undefined) killGroup(child.pid)
    }
    const silence = new SourceError('SRC_FAILED', `git has made no progress for ${this.#stallMs / 1000} s`)
    const timer = options.mayStall ? setTimeout(() => stalled.abort(silence), this.#stallMs) : undefined
    signal.addEventListener('abort', kill)
    try {
      // Without free file descriptors there are no pipes.
      if (child.pid === undefined) throw await closed.then(() => notStarted(failure))
      child.stdin.on('error', () => {}).end(options.input)
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        timer?.refresh()
        said = (said + text).slice(-SAID_CHARS_MAX)
      })
      for await (const chunk of child.stdout) {
        timer?.refresh()
        yield chunk
      }
      const code = await closed
      signal.throwIfAborted()
      if (code === 0) return
      // A line that was cut may begin with a part of a secret.
      const whole = said.length < SAID_CHARS_MAX ? said : said.replace(/^.*/, '')
      throw new GitFailure(secrets.reduce((text, secret) => text.replaceAll(secret, '***'), whole))
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', kill)
      kill()
      await closed
    }
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // All of them have ended.
  }
}

function notStarted(error: NodeJS.ErrnoException | undefined): SourceError {
  const why =
    error?.code === 'ENOENT'
      ? 'the program git is missing on this host; install git'
      : `git cannot be started (${error?.code})`
  return new SourceError('SRC_FAILED', why)
}
