import { spawnSync } from 'node:child_process'
import { performServerHandshake, type ServerHttp2Stream } from 'node:http2'
import { connect } from 'node:net'
import { hostname, userInfo } from 'node:os'
import { canOpenServiceSocket, SERVICE_SOCKET } from '../../process/service-socket.ts'
import { ownProgram } from '../dev/node-process.ts'
import type { CliIo } from '../io.ts'
import {
  EXIT_NO_RIGHTS,
  GREETING,
  joinPipes,
  PING_MS,
  RELAY_COMMAND,
  SESSION_OPTIONS,
  WINDOW_BYTES,
} from './protocol.ts'

/** The relay ends after this many unanswered pings, because sshd may not notice for hours that a laptop has gone. */
const UNANSWERED_PINGS_MAX = 300
/** A command may abandon requests at any rate, which HTTP/2 would take for an attack. */
const RESETS_MAX = 1_000_000

/** Connects the command at the other end of standard input and output with the agent of this host, until the input ends. */
export async function runRelay(io: CliIo): Promise<void> {
  const { username, uid } = userInfo()
  const named = /^unix:\/\/(.+)$/.exec(io.env.CONSTELLATION_HTTP_ADDR ?? '')?.[1]
  const known = named ?? (canOpenServiceSocket() ? SERVICE_SOCKET : undefined)
  if (known === undefined && uid !== 0) return runAsRoot(username, io)
  const path = known ?? (await configuredSocket(io))
  process.stdout.write(`${GREETING}${io.env.SUDO_USER || username}\n`)
  const session = performServerHandshake(joinPipes(io.stdin, process.stdout), {
    ...SESSION_OPTIONS,
    maxOutstandingPings: UNANSWERED_PINGS_MAX,
    streamResetBurst: RESETS_MAX,
    streamResetRate: RESETS_MAX,
  })
  session.setLocalWindowSize(WINDOW_BYTES)
  session.on('stream', (stream) => relay(stream, path)).on('error', () => {})
  const pings = setInterval(() => {
    if (!session.destroyed) session.ping((error) => error && session.destroy())
  }, PING_MS)
  await new Promise((resolve) => session.once('close', resolve))
  clearInterval(pings)
  io.stdin.destroy()
}

/** The status tells the command whether the agent has accepted the connection, before it sends a request. */
function relay(stream: ServerHttp2Stream, path: string): void {
  const socket = connect({ path, allowHalfOpen: true })
  const drop = (): void => void socket.destroy()
  const isGone = (): boolean => stream.closed || stream.destroyed
  stream.on('error', drop).on('aborted', drop).on('close', drop)
  let failure = 502
  socket.on('error', ({ code }: NodeJS.ErrnoException) => {
    if (code === 'EACCES' || code === 'EPERM') failure = 403
  })
  socket.once('connect', () => {
    if (isGone()) return drop()
    stream.respond({ ':status': 200 })
    stream.pipe(socket).pipe(stream)
  })
  socket.once('close', () => {
    if (!isGone() && !stream.headersSent) stream.respond({ ':status': failure })
    // A reset would discard the part of an answer that is still on its way.
    stream.unpipe(socket).resume().end()
  })
}

function runAsRoot(user: string, io: CliIo): void {
  const { command, args } = ownProgram()
  const { status, error } = spawnSync('sudo', ['-n', '--', command, ...args, RELAY_COMMAND], {
    stdio: 'inherit',
  })
  if (status !== 1 && error === undefined) return
  io.note(
    `${user} needs sudo without a password on ${hostname()}. Log in as root, or run there: echo '${user} ALL=(root) NOPASSWD: ${command}' | sudo tee -a /etc/sudoers.d/constellation`,
  )
  io.exitCode = EXIT_NO_RIGHTS
}

async function configuredSocket(io: CliIo): Promise<string> {
  const { readInstallation } = await import('../doctor/installation.ts')
  const file = io.env.CONSTELLATION_CONFIG || undefined
  const { config } = await readInstallation({ file, root: '', installed: false }, io)
  return config?.socket ?? SERVICE_SOCKET
}
