/*
 * Serves the repositories of this host in version 2 of restic's REST protocol. Before restic starts, its agent sends `POST /session`
 * with the credentials that restic will use. That request lasts as long as the run. Its body is a heartbeat, and its answer has a line
 * for each failure, because restic would only retry.
 */

import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { finished, pipeline } from 'node:stream/promises'
import { messageOf } from '../../../runtime/errors.ts'
import { countGarbage } from '../../../runtime/garbage.ts'
import { HELPER_PATHS } from '../../helpers/mounts.ts'
import { SOCKET_NAME } from '../../helpers/protocol.ts'
import { HostFileError } from '../../host-files/errors.ts'
import { unlessMissing } from '../../host-files/helper/host-files.ts'
import { encodeError, ResticError } from '../errors.ts'
import { FILE_TYPES, StoreSession } from './store-session.ts'

const FILE = new RegExp(`^/(?:config|(${FILE_TYPES.join('|')})/([0-9a-f]{64})?)$`)
/** The path by which the agent itself has a damaged pack moved aside, for a repair. */
const DAMAGED_PACK = /^\/damaged\/([0-9a-f]{64})$/
/** Silent connections close after this time. It is longer than restic keeps an idle connection, and than its agent waits for a disk. */
const SILENCE_MS = 150_000

const sessions = new Map<string | undefined, { session: StoreSession; failures: ServerResponse }>()

/** Starts the REST server for this host's backup repositories, and resolves when it listens. */
export async function serveStore(dataDir: string): Promise<void> {
  const server = createServer({ requestTimeout: 0, keepAliveTimeout: SILENCE_MS }, (request, response) => {
    const known = sessions.get(request.headers.authorization)
    const work = known ? answer(known.session, request, response) : holdSession(dataDir, request, response)
    work.catch((error) => {
      // restic cancels requests that it no longer needs.
      if (['ECONNRESET', 'ERR_STREAM_PREMATURE_CLOSE', 'ERR_STREAM_UNABLE_TO_PIPE'].includes(error.code))
        return
      const line = encodeError(explained(error))
      if (known?.failures.writableEnded === false) known.failures.write(line)
      if (response.headersSent) response.destroy()
      else response.writeHead(500, { connection: 'close' }).end(line)
    })
  }).setTimeout(SILENCE_MS)
  process.once('SIGINT', () => server.close().closeAllConnections())
  // The folder of the socket keeps other users out.
  await once(server.listen({ path: join(HELPER_PATHS.socket, SOCKET_NAME), writableAll: true }), 'listening')
}

async function holdSession(
  dataDir: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://store')
  if (pathname !== '/session') return void response.writeHead(403).end()
  const session = await StoreSession.open(dataDir, searchParams.get('path'), searchParams.get('name') ?? '')
  if (searchParams.has('refusesBare')) await session.refuseBareFolder()
  const folder = await session.existingFolder()
  if (folder !== null) response.setHeader('content-location', encodeURIComponent(folder))
  sessions.set(request.headers.authorization, { session, failures: response })
  response.flushHeaders()
  await finished(request.resume()).catch(() => {})
  sessions.delete(request.headers.authorization)
  await session.close()
  response.end()
}

async function answer(
  session: StoreSession,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { method, url = '', headers } = request
  const [match, type = 'config', id = ''] = FILE.exec(url) ?? []
  const [, damaged] = DAMAGED_PACK.exec(url) ?? []
  if (method === 'POST' && url === '/?create=true') await session.create()
  else if (method === 'POST' && damaged !== undefined) await session.setAside(damaged)
  else if (match === undefined) response.writeHead(404)
  else if (url.endsWith('/'))
    response
      .setHeader('content-type', 'application/vnd.x.restic.rest.v2')
      .write(JSON.stringify(await session.list(type)))
  else if (method === 'GET' || method === 'HEAD') await send(session.pathOf(type, id), request, response)
  else if (method === 'POST')
    await session.write(type, id, Number(headers['content-length'] ?? 0), collected(request))
  else if (method === 'DELETE' && type !== 'config') await session.remove(type, id)
  else response.writeHead(403)
  response.end()
}

async function send(
  path: string,
  { method, headers }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  await using file = await open(path).catch(unlessMissing)
  if (file === null) return void response.writeHead(404)
  const { size } = await file.stat()
  const [range, first, last] = /^bytes=(\d+)-(\d+)?$/.exec(headers.range ?? '') ?? []
  const [start, end] = [Number(first ?? 0), Math.min(Number(last ?? size), size - 1)]
  if (start > end && start > 0) return void response.writeHead(416)
  response.writeHead(range === undefined ? 200 : 206, { 'content-length': end - start + 1 })
  if (method === 'GET' && size > 0) await pipeline(file.createReadStream({ start, end }), collected, response)
}

async function* collected(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    countGarbage(chunk.length)
    yield chunk
  }
}

function explained(error: NodeJS.ErrnoException): Error {
  if (error instanceof ResticError || error instanceof HostFileError) return error
  if (error.code === 'ENOSPC' || error.code === 'EDQUOT')
    return new ResticError('RESTIC_FULL', 'the disk is full; free some space there')
  const said = messageOf(error).replaceAll(HELPER_PATHS.host, '')
  return new ResticError('RESTIC_FAILED', `${said}; check the disk, and that root may write to it`)
}
