// The service at the end of every way. Arguments: the address, the port of an echo, and the port of an endless download.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'

const BLOCK = randomBytes(256 * 1024)
const [host, ...ports] = process.argv.slice(2)

function download(socket: Socket): void {
  socket.write(BLOCK, (error) => {
    if (!error) setImmediate(download, socket)
  })
}

for (const [i, serve] of [(socket: Socket) => socket.pipe(socket), download].entries()) {
  const server = createServer({ noDelay: true }, (socket) => serve(socket.on('error', () => {})))
  await once(server.listen({ host, port: Number(ports[i]), backlog: 2048 }), 'listening')
}
process.stdout.write('ready\n')
