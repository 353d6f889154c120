/* Carries restic's REST requests to the store of a host. `helper/rest-server.ts` is the other end. */

import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { byLine } from '../../runtime/by-line.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { countGarbage } from '../../runtime/garbage.ts'
import { abortable, within } from '../../runtime/wait.ts'
import { decodeError, ResticError } from './errors.ts'

type Dial = (signal: AbortSignal, onWaiting: () => void) => Promise<Socket>

interface StoredRepository {
  readonly name: string
  /** The folder that the target names; null for the store's own. */
  readonly path: string | null
  /** The store refuses a target that is an empty folder on its system disk, as the mount point of a missing disk is. */
  readonly refusesBare?: boolean | undefined
}

interface Relay {
  /** The URL of the repository, in the form that restic takes. */
  readonly url: string
  readonly carriedBytes: () => number
  /** The path of the repository on the store's host; null if it does not exist, or the store is too old to tell. */
  readonly folder: string | null
}

const OPEN_MS = 25_000
const HEARTBEAT_MS = 5000
const CLOSE_MS = 1000
const CONNECTIONS_MAX = 64

/** Copies bytes both ways until either socket closes. */
export function splice(one: Socket, other: Socket): void {
  const carry = (from: Socket, to: Socket): void => {
    const close = (): void => void to.end(() => to.destroy())
    from
      .on('error', () => {})
      .once('close', close)
      .setNoDelay()
    from.on('data', (bytes) => countGarbage(bytes.length)).pipe(to)
    if (from.destroyed) close()
  }
  carry(one, other)
  carry(other, one)
}

/**
 * Opens a repository in a store, and calls `work` with its address for restic. That is a loopback port with a password for this call,
 * because restic 0.14 cannot use a Unix socket. The signal of `work` also aborts when the store fails.
 */
export async function withRelay<T>(
  dial: Dial,
  { name, path, refusesBare }: StoredRepository,
  signal: AbortSignal,
  work: (relay: Relay, signal: AbortSignal) => Promise<T>,
  openMs = OPEN_MS,
): Promise<T> {
  const auth = `restic:${randomBytes(24).toString('hex')}`
  const failure = new AbortController()
  const fail = (error: unknown): void =>
    failure.abort(error instanceof ResticError ? error : away(messageOf(error)))
  const late = setTimeout(() => fail(away(`no answer within ${openMs / 1000} s`)), openMs).unref()
  // A slow host sends interim answers while it starts its store, which renew the time limit. That host limits the start itself.
  const onWaiting = (): void => void late.refresh()
  const ended = AbortSignal.any([signal, failure.signal])
  // The connections outlast an abort, so that restic can end in order.
  const closed = new AbortController()
  const sockets = new Set<Socket>()
  const keep = (socket: Socket): Socket => {
    sockets.add(socket.on('error', () => {}).once('close', () => sockets.delete(socket)))
    return closed.signal.aborted ? socket.destroy() : socket
  }
  const connect = (): Promise<Socket> => dial(closed.signal, onWaiting).then(keep)
  let carriedBytes = 0
  const passOn = async (socket: Socket): Promise<void> => {
    splice(socket, await connect())
    socket.on('data', (bytes) => {
      carriedBytes += bytes.length
    })
  }
  const server = relayServer(auth, (socket) => passOn(socket).catch(fail))
  server.on('connection', keep).on('error', fail)
  try {
    const query = new URLSearchParams({
      name,
      ...(path !== null && { path }),
      ...(refusesBare && { refusesBare: '' }),
    })
    const opening = connect().then((socket) => openSession(socket, auth, query, fail, onWaiting))
    opening.catch(fail)
    const { folder, close: closeSession } = await abortable(opening, ended).finally(() =>
      ended.throwIfAborted(),
    )
    clearTimeout(late)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const url = `rest:http://${auth}@127.0.0.1:${port}/`
    return await work({ url, folder, carriedBytes: () => carriedBytes }, ended).finally(closeSession)
  } finally {
    clearTimeout(late)
    closed.abort()
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}

/** Returns the repository's folder, and a function that closes the session and gives the store a moment to drop its locks. */
async function openSession(
  socket: Socket,
  auth: string,
  query: URLSearchParams,
  fail: (error: unknown) => void,
  onWaiting: () => void,
): Promise<Pick<Relay, 'folder'> & { readonly close: () => Promise<unknown> }> {
  const session = request({ method: 'POST', path: `/session?${query}`, auth, createConnection: () => socket })
  session
    .on('error', fail)
    .on('information', onWaiting)
    .once('socket', () => socket.resume())
    .flushHeaders()
  const [response] = (await once(session, 'response')) as [IncomingMessage]
  if (response.statusCode !== 200) throw decodeError(await text(response))
  const heartbeat = setInterval(() => session.write('\n'), HEARTBEAT_MS)
  response.on(
    'data',
    byLine((line) => fail(decodeError(line))),
  )
  const over = new Promise((resolve) => response.once('close', resolve)).then(() => {
    clearInterval(heartbeat)
    fail(away('the connection was lost'))
  })
  const close = (): Promise<unknown> => {
    clearInterval(heartbeat)
    session.end()
    return within(systemClock, CLOSE_MS, over, () => {})
  }
  const { 'content-location': folder } = response.headers
  return { folder: folder === undefined ? null : decodeURIComponent(folder), close }
}

/** Any local user can connect, so a connection is passed on only if its first request has the password. */
function relayServer(auth: string, passOn: (socket: Socket) => void): Server {
  const expected = hash('sha256', btoa(auth))
  const server = createServer((socket) => {
    // restic writes the head of a request in one piece.
    socket.once('data', (head: Buffer) => {
      const [, given = ''] = /\r\nAuthorization: Basic (\S+)\r\n/.exec(head.toString('latin1')) ?? []
      if (hash('sha256', given) !== expected) return void socket.destroy()
      socket.pause().unshift(head)
      passOn(socket)
    })
  })
  server.maxConnections = CONNECTIONS_MAX
  return server
}

function away(why: string): ResticError {
  return new ResticError('RESTIC_AWAY', `it cannot be reached (${why}); check its host and its disk`)
}
