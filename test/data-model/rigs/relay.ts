/*
 * Runs on the visitor's machine, and lets the tester reach the hosts from there. It listens on the socket that its argument names.
 * A connection begins with the line `ADDRESS PORT`, and is then joined to that port.
 */

import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

createServer((client) => {
  client.on('error', () => {})
  client.once('data', (first: Buffer) => {
    const end = first.indexOf('\n')
    const [host, port] = first.toString('latin1', 0, end).split(' ')
    const server = connect(Number(port), host)
    server.write(first.subarray(end + 1))
    pipeline(client, server, client, () => server.destroy())
  })
}).listen(process.argv[2])
