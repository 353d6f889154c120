import { spawn } from 'node:child_process'
import { mkdir, rm, stat, writeFile } from 'node:fs/promises'
import { isAbsolute, join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { formatGoDuration } from '../../../runtime/duration.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { pathOfAgent } from '../../../runtime/program.ts'
import { abortable, deadline } from '../../../runtime/wait.ts'
import { dockerConfigOf } from '../images/logins.ts'
import type { RegistryLogin } from '../model/version.ts'
import { digestOf } from '../runner/folders.ts'
import type { Subject } from './subject.ts'

/** How the admission command of this host is run. */
export interface CommandOptions {
  /** The absolute path of a program, and its arguments. */
  readonly command: readonly string[]
  readonly timeoutMs: number
  /** A folder in which the command may keep caches. */
  readonly home: string
  /** Holds the registry login during a run, so two runs must not overlap. */
  readonly loginFolder: string
  readonly dockerHost: string
}

/** How a run has ended. */
export interface CommandResult {
  /** Completes "the command …"; null if the image is admitted. */
  readonly failure: string | null
  /** The command has exited by itself. After a timeout, a signal or a failed start, it has not judged the image. */
  readonly hasJudged: boolean
  /** It was ended by SIGTERM, which systemd sends to all processes of the unit when the agent stops. */
  readonly wasInterrupted: boolean
  /** The end of its output, without the login and without control characters. */
  readonly lines: readonly string[]
}

const OUTPUT_CHARS_KEPT = 8192
/** The agent's other variables may hold its keys and tokens. */
const INHERITED = /^((https?|no)_proxy|SSL_CERT_(FILE|DIR))$/i

/** Returns a digest of a command, which also changes with the size or time of its program and of the files that its arguments name. */
export async function fingerprintOf(command: readonly string[]): Promise<string> {
  const paths = command.map((word) => word.replace(/^-[\w-]+=/, '')).filter(isAbsolute)
  const files = await Promise.all(paths.map((path) => stat(path).catch(() => null)))
  return digestOf(
    command,
    files.map((file) => (file?.isFile() ? [file.size, file.mtimeMs] : null)),
  )
}

/** Asks the command about one image. @throws the reason of the signal; errors of the file system */
export async function askCommand(
  options: CommandOptions,
  subject: Subject,
  login: RegistryLogin | null,
  signal: AbortSignal,
): Promise<CommandResult> {
  const { command, home, loginFolder, dockerHost } = options
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
    PATH: pathOfAgent(),
    HOME: home,
    DOCKER_HOST: dockerHost,
    DOCKER_CONFIG: loginFolder,
    IMAGE_ID: subject.image.id,
    IMAGE_SOURCE: subject.source,
  }
  const secrets = login
    ? [Buffer.from(`${login.username}:${login.password}`).toString('base64'), login.password]
    : []
  try {
    for (const folder of [home, loginFolder]) await mkdir(folder, { recursive: true, mode: 0o700 })
    await writeFile(join(loginFolder, 'config.json'), dockerConfigOf(login ? [login] : []), { mode: 0o600 })
    return await run({ ...options, command: [...command, subject.name] }, env, secrets, signal)
  } finally {
    await rm(loginFolder, { recursive: true, force: true })
  }
}

async function run(
  { command: [program = '', ...args], home, timeoutMs }: CommandOptions,
  env: NodeJS.ProcessEnv,
  secrets: readonly string[],
  signal: AbortSignal,
): Promise<CommandResult> {
  signal.throwIfAborted()
  // The command gets a process group, so that the children of a script end with it.
  const child = spawn(program, args, { env, cwd: home, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  const killGroup = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
    } catch {
      // No process of the group is left.
    }
  }
  const ended = new Promise<string | null>((resolve) => {
    child.once('exit', killGroup)
    child.once('error', (error) =>
      resolve(`cannot be started (${error.message}); check projects.admission.command`),
    )
    child.once('close', (code, killer) =>
      resolve(
        code === 0 ? null : killer === null ? `has ended with exit code ${code}` : `has ended with ${killer}`,
      ),
    )
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      output = secrets
        .reduce((text, secret) => text.replaceAll(secret, '…'), output + chunk)
        .slice(-OUTPUT_CHARS_KEPT)
    })
  const limit = deadline(
    timeoutMs,
    () => new Error(`has not ended within ${formatGoDuration(timeoutMs)} (projects.admission.timeout)`),
  )
  const failure = await abortable(ended, AbortSignal.any([signal, limit.signal])).catch(messageOf)
  const hasJudged = child.pid !== undefined && child.exitCode !== null && !limit.signal.aborted
  limit.cancel()
  if (child.exitCode === null && child.signalCode === null) killGroup()
  for (const stream of child.stdio) stream?.destroy()
  signal.throwIfAborted()
  const lines = stripVTControlCharacters(output)
    .split(/[\r\n]/)
    .map((line) => line.replace(/[\p{C}\s]+/gu, ' ').trim())
  return { failure, hasJudged, wasInterrupted: child.signalCode === 'SIGTERM', lines: lines.filter(Boolean) }
}
