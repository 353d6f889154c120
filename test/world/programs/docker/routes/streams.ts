import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type Docker from 'dockerode'
import type { Process } from '../../../kernel/process.ts'
import type { Call, Routes } from '../api.ts'
import type { Container, Run } from '../container.ts'
import { timeText } from '../engine.ts'
import { Output, type Printed } from '../output.ts'
import { type Command, exitCodeOf, feed, spawnIn } from '../processes.ts'
import { demandKnown, isOn, Refusal } from '../requests.ts'

const EXEC_MS = 50
const EXEC_FIELDS = 'Cmd Env User WorkingDir Tty ConsoleSize DetachKeys AttachStdin AttachStdout AttachStderr'

/** A command in a running container. */
interface Exec {
  readonly container: Container
  readonly request: Docker.ExecCreateOptions & Command
  state: { readonly Running: boolean; readonly ExitCode: number | null }
}

/** Returns the routes for logs, attached clients and commands. A daemon forgets the commands when it ends. */
export function streamRoutes(): Routes {
  const execs = new Map<string, Exec>()
  const execOf = (id: string): Exec => {
    const found = execs.get(id)
    if (found === undefined) throw new Refusal(404, `No such exec instance: ${id}`)
    return found
  }
  return {
    'GET /containers/:id/logs?stdout&stderr&timestamps&follow&since&tail': logs,
    'POST /containers/:id/attach?stream&stdin&stdout&stderr&detachKeys': attach,
    'POST /containers/:id/resize?h&w': ({ engine, id }) => void runOf(engine.container(id)),
    'POST /containers/:id/exec'({ engine, id, body }: Call<Exec['request']>) {
      demandKnown(engine.host.world, 'a command', body, EXEC_FIELDS)
      const [container, Id] = [engine.container(id), engine.host.world.hex(64)]
      runOf(container)
      execs.set(Id, { container, request: body, state: { Running: false, ExitCode: null } })
      engine.tell(container, `exec_create: ${body.Cmd.join(' ')}`)
      return { Id }
    },
    'POST /exec/:id/start': (call: Call<Docker.ExecStartOptions>) => startExec(call, execOf(call.id)),
    'POST /exec/:id/resize?h&w': ({ id }) => void execOf(id),
    'GET /exec/:id/json': ({ id }) => execOf(id).state,
  }
}

function runOf({ id, run, status }: Container): Run {
  if (status === 'paused')
    throw new Refusal(409, `Container ${id} is paused, unpause the container before exec`)
  if (status === 'restarting')
    throw new Refusal(409, `Container ${id} is restarting, wait until the container is running`)
  if (run === null) throw new Refusal(409, `Container ${id} is not running`)
  return run
}

function logs({ engine, id, query, stream }: Call): void {
  const { output, run, hostConfig } = engine.container(id)
  if (hostConfig.LogConfig?.Type === 'none')
    throw new Refusal(501, 'configured logging driver does not support reading')
  // A number cannot hold the nanoseconds by which a client resumes after its last line.
  const [seconds, decimals = ''] = (query.since ?? '0').split('.')
  const since = `${timeText(Number(seconds) * 1000).slice(0, 20)}${decimals.padEnd(9, '0')}Z`
  const format = ({ stream, bytes, atMs }: Printed): Buffer | null => {
    if (!isOn(stream === 1 ? query.stdout : query.stderr) || timeText(atMs) < since) return null
    return output.frame(
      stream,
      Buffer.concat([Buffer.from(isOn(query.timestamps) ? `${timeText(atMs)} ` : ''), bytes]),
    )
  }
  const count = /^\d+$/.test(query.tail ?? '') ? Number(query.tail) : Infinity
  const client = stream()
  client.write(
    Buffer.concat(
      output.log.slice(Math.max(0, output.log.length - count)).flatMap((line) => format(line) ?? []),
    ),
  )
  if (isOn(query.follow) && run !== null) output.follow('lines', client, format)
  else client.end()
}

function attach({ engine, id, query, hijacked, stream }: Call): void {
  const { output, input, config } = engine.container(id)
  output.follow('pieces', stream(), ({ stream, bytes }) =>
    isOn(stream === 1 ? query.stdout : query.stderr) ? output.frame(stream, bytes) : null,
  )
  if (!isOn(query.stdin) || !config.OpenStdin) hijacked?.resume()
  else if (!config.StdinOnce) hijacked?.pipe(input, { end: false })
  else hijacked?.once('close', () => input.end()).pipe(input)
}

async function startExec(
  { engine, body, hijacked, stream }: Call<Docker.ExecStartOptions>,
  exec: Exec,
): Promise<void> {
  const { container, request } = exec
  const run = runOf(container)
  const output = new Output(engine, request.Tty === true, false)
  const client = stream()
  if (body.Detach) client.end()
  else
    output.follow('pieces', client, ({ stream, bytes }) =>
      (stream === 1 ? request.AttachStdout : request.AttachStderr) ? output.frame(stream, bytes) : null,
    )
  const input = new PassThrough()
  hijacked?.once('close', () => input.end()).pipe(input)
  exec.state = { Running: true, ExitCode: null }
  engine.tell(container, `exec_start: ${request.Cmd.join(' ')}`)
  await sleep(EXEC_MS)
  let process: Process | undefined
  try {
    if (run.process.ending !== null) throw new Refusal(409, 'cannot exec in a stopped container')
    process = spawnIn(engine.host, container, run, request)
    output.collect(process)
    feed(process, request.AttachStdin && hijacked !== null ? input : null)
  } catch (error) {
    output.print(1, Buffer.from(`${Refusal.from(error).message.replace('create', 'exec')}\r\n`))
  }
  const ExitCode = process === undefined ? 126 : exitCodeOf(await process.ended())
  exec.state = { Running: false, ExitCode }
  output.close()
  engine.tell(container, 'exec_die', { exitCode: String(ExitCode) })
}
