import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import packet from 'dns-packet'
import { messagesOf } from '../../../../discovery/dns/transport.ts'
import { uint } from '../../../../providers/public-dns/rfc2136/wire.ts'
import type { Faults } from './faults.ts'

const isUpdate = (message: Buffer): boolean => message.readUInt8(2) >> 3 === 5
const framed = (message: Buffer): Buffer => Buffer.concat([uint(message.length), message])

/** A TCP proxy with faults before a DNS server on 127.0.0.1. An update with edits is a write, everything else a read. */
export async function startDnsProxy(
  serverPort: number,
  faults: Faults,
): Promise<{ port: number; stop(): void }> {
  const clients = new Set<Socket>()
  const server = createServer({ noDelay: true }, async (client) => {
    clients.add(client.on('error', () => {}))
    try {
      for await (const request of messagesOf(client)) {
        const kind = isUpdate(request) && request.readUInt16BE(8) > 0 ? 'write' : 'read'
        await faults.pass(kind, (fault) => relay(request, client, serverPort, fault))
      }
    } catch {
      // One side has gone.
    }
    clients.delete(client.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    stop() {
      server.close()
      for (const client of clients) client.destroy()
    },
  }
}

async function relay(request: Buffer, client: Socket, port: number, fault: string | null): Promise<void> {
  if (fault === 'error' || fault === 'rate-limit') {
    const servfail = uint(request.readUInt16BE(2) | 0x8002)
    client.write(framed(Buffer.concat([request.subarray(0, 2), servfail, Buffer.alloc(8)])))
    return
  }
  const answers = (await askServer(port, request)).map(framed)
  const whole = Buffer.concat(answers)
  if (fault === null) client.write(whole)
  else if (fault === 'lose-answer') client.destroy()
  // A long transfer ends between two messages, where each part that came is well signed.
  else
    client.end(
      answers.length > 1 ? Buffer.concat(answers.slice(0, -1)) : whole.subarray(0, whole.length >> 1),
    )
}

/** Sends a request to a server on 127.0.0.1 and collects the messages of its answer. */
export async function askServer(port: number, request: Buffer): Promise<readonly Buffer[]> {
  const isTransfer = !isUpdate(request) && packet.decode(request).questions?.[0]?.type === 'AXFR'
  const socket = connect(port, '127.0.0.1')
  socket.write(framed(request))
  const answers: Buffer[] = []
  let soas = 0
  for await (const answer of messagesOf(socket)) {
    answers.push(answer)
    if (!isTransfer || (answer.readUInt8(3) & 0xf) !== 0) break
    soas += packet.decode(answer).answers?.filter(({ type }) => type === 'SOA').length ?? 0
    if (soas === 2) break
  }
  return answers
}
