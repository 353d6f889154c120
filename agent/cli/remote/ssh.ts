import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import { ENDING_SIGNALS, onSignals } from '../../process/signals.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { LOCAL_CONTEXT } from './contexts.ts'
import { formatSshHost, type SshHost } from './hosts.ts'

/** The exit code of ssh for its own failures. */
export const EXIT_SSH_FAILED = 255
const CONNECT_SECONDS = 5
/** The timeout of ssh includes the login at a jump host, where somebody may have to type a password. */
const CONNECT_BY_PROXY_SECONDS = 30
/** What the user has configured for interactive logins would fail a command, or take ports. */
const OPTIONS = ['-x', '-oClearAllForwardings=yes', '-oRemoteCommand=none']

/**
 * Returns the arguments with which the system's ssh runs a command on a host. They set a timeout unless the user's configuration has one.
 * @throws CliError `CLI_FAILED` if there is no ssh
 */
export async function sshArguments(
  { user, name, port }: SshHost,
  command: readonly string[],
  env: CliIo['env'],
): Promise<readonly string[]> {
  const target = [...(user ? ['-l', user] : []), ...(port ? ['-p', String(port)] : []), '--', name]
  const { stdout: settings } = await promisify(execFile)('ssh', ['-G', ...target], {
    env,
    timeout: 10_000,
  }).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT')
      throw new CliError('CLI_FAILED', 'there is no program "ssh" on the PATH', {
        remedy: 'install the OpenSSH client',
      })
    // The login will say what is wrong.
    return { stdout: '' }
  })
  const seconds = /^proxy(jump|command) /m.test(settings) ? CONNECT_BY_PROXY_SECONDS : CONNECT_SECONDS
  const timeout = /^connecttimeout \d/m.test(settings) ? [] : [`-oConnectTimeout=${seconds}`]
  return [...OPTIONS, ...timeout, ...target, command.map(shellQuote).join(' ')]
}

/** Runs `constellation ARGS` as root on a host, with the input and output of this process. Returns its exit code. @throws CliError if ssh fails */
export async function runOnHost(host: SshHost, args: readonly string[], io: CliIo): Promise<number> {
  const hasTerminal = io.isTerminal && io.isAttended
  const asRoot = `[ "$(id -u)" = 0 ] || exec sudo ${hasTerminal ? '' : '-n '}"$@"; exec "$@"`
  // Root may have a current context of its own on that host.
  const command = ['sh', '-c', asRoot, 'sh', 'constellation', '--context', LOCAL_CONTEXT, ...args]
  const words = [
    hasTerminal ? '-t' : '-T',
    '-oServerAliveInterval=10',
    ...(await sshArguments(host, command, io.env)),
  ]
  io.note(`running on ${formatSshHost(host)}`)
  const child = spawn('ssh', words, { env: io.env, stdio: 'inherit' })
  const [code] = await once(child, 'exit').finally(onSignals(ENDING_SIGNALS, () => child.kill()))
  if (code !== null && code !== EXIT_SSH_FAILED) return code
  throw new CliError(
    'CLI_FAILED',
    `ssh to ${formatSshHost(host)} failed or was disconnected; if the command had begun, check its outcome before you repeat it`,
  )
}
