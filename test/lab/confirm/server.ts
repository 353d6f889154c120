/*
 * The application of the group `confirm`, which runs in a container. It stores the body of each writing request as a file, and never
 * syncs. A GET lists the hashes of what the files contain, so a torn file counts as lost.
 */
import { hash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { answerWebSocket } from '../../real/tunnels/web-socket.ts'

let proceed = (): void => {}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  if (request.url === '/proceed') {
    proceed()
    return response.end()
  }
  if (request.method === 'GET') {
    const ids = readdirSync('/data').map((name) => hash('sha1', readFileSync(`/data/${name}`)))
    return response.end(ids.join('\n'))
  }
  const body = await buffer(request)
  // Like `git push`, this request begins its answer before it writes.
  if (request.url === '/streamed') {
    response.write('working\n')
    await new Promise<void>((resolve) => {
      proceed = resolve
    })
  }
  const id = hash('sha1', body)
  writeFileSync(`/data/${id}`, body)
  return response.end(id)
}

for (const port of [8081, 8082])
  createServer((request, response) => answer(request, response).catch(() => response.destroy()))
    .on('upgrade', (request) =>
      answerWebSocket(
        request,
        request.socket.on('error', () => {}),
      ),
    )
    .listen(port)
process.on('SIGTERM', () => process.exit())
