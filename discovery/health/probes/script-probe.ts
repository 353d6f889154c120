import { type ChildProcess, spawn } from 'node:child_process'
import { formatGoDuration } from '../../../runtime/duration.ts'
import { OutputTail } from './output-tail.ts'
import { exitStatus, type ProbeLimits, type ProbeResult, ProbeTimeoutError, reason } from './probe.ts'

/** The variables that a script gets from the agent's environment. Everything else could be secret. */
const ENVIRONMENT = ['PATH', 'HOME', 'USER', 'LANG', 'LC_ALL', 'TZ'] as const
const PATH_DEFAULT = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** How long to wait for the rest of the output after a script has ended: its children may hold the output open. */
const DRAIN_MS = 200

/**
 * Runs a program: exit code 0 passing, 1 warning, anything else critical (Consul's script check). The program leads its own
 * process group, which is killed when the program has ended, or at once when the signal is aborted.
 * Never rejects.
 */
export function probeScript(args: readonly string[], limits: ProbeLimits): Promise<ProbeResult> {
  const { signal, outputMax } = limits
  const [program = '', ...rest] = args
  const output = new OutputTail(outputMax)
  const { promise, resolve } = Promise.withResolvers<ProbeResult>()
  const critical = (text: string): ProbeResult => ({ status: 'critical', output: text })
  if (signal.aborted) return Promise.resolve(critical(reason(signal.reason)))
  let child: ChildProcess
  try {
    child = start(program, rest)
  } catch (error) {
    return Promise.resolve(critical(`cannot run ${program}: ${reason(error)}`))
  }
  let drain: NodeJS.Timeout | null = null
  let finished = false
  const killGroup = () => {
    if (child.pid === undefined) return
    try {
      process.kill(-child.pid, 'SIGKILL')
    } catch {
      // The group is empty.
    }
  }
  const finish = (result: ProbeResult) => {
    // Only once: later the process id may belong to another program.
    if (finished) return
    finished = true
    signal.removeEventListener('abort', onAbort)
    if (drain !== null) clearTimeout(drain)
    child.stdout?.destroy()
    child.stderr?.destroy()
    // End the children it left behind, too.
    killGroup()
    resolve(result)
  }
  const onAbort = () => {
    const why =
      signal.reason instanceof ProbeTimeoutError
        ? `Timed out (${formatGoDuration(signal.reason.limitMs)}) running check`
        : reason(signal.reason)
    finish(critical([why, output.text()].filter((text) => text !== '').join('\n')))
  }
  const ended = (code: number | null, killedBy: NodeJS.Signals | null) => {
    const text = output.text()
    const status = exitStatus(code)
    finish({ status, output: killedBy === null ? text : `ended by ${killedBy}\n${text}`.trimEnd() })
  }
  // If no file descriptors were left there are no streams, and an `error` event follows.
  child.stdout?.on('data', (chunk: Buffer) => output.write(chunk))
  child.stderr?.on('data', (chunk: Buffer) => output.write(chunk))
  child.once('error', (error) => finish(critical(`cannot run ${program}: ${reason(error)}`)))
  child.once('close', ended)
  child.once('exit', (code, killedBy) => {
    // If children still hold the output open, `close` does not come. The exit code is enough.
    drain = setTimeout(() => ended(code, killedBy), DRAIN_MS)
  })
  signal.addEventListener('abort', onAbort, { once: true })
  return promise
}

function start(program: string, args: readonly string[]): ChildProcess {
  return spawn(program, args, {
    cwd: '/',
    // Starts a new session and process group, so that everything can be killed together.
    detached: true,
    env: environment(process.env),
    stdio: ['ignore', 'pipe', 'pipe'],
  })
}

function environment(of: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = { PATH: PATH_DEFAULT }
  for (const name of ENVIRONMENT) if (of[name]) env[name] = of[name]
  return env
}
