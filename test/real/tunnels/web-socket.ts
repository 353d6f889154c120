import { createHash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'

const GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
const [TEXT, CLOSE] = [0x81, 0x88]

/** Enough of a WebSocket server (RFC 6455) for an echo: it says `welcome`, and sends each frame back without its mask. */
export function answerWebSocket({ headers }: IncomingMessage, socket: Socket): void {
  const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${GUID}`).digest('base64')
  const head = ['Upgrade: websocket', 'Connection: Upgrade', `Sec-WebSocket-Accept: ${accept}`]
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${head.join('\r\n')}\r\n\r\n`)
  socket.write(Buffer.from([TEXT, 7, ...Buffer.from('welcome')]))
  let frame = Buffer.alloc(0)
  // The client sends a frame only when it has the answer to the one before.
  socket.on('data', (chunk: Buffer) => {
    frame = Buffer.concat([frame, chunk])
    const answer = unmasked(frame)
    if (answer === null) return
    frame = Buffer.alloc(0)
    socket.write(answer)
    if (answer[0] === CLOSE) socket.end()
  })
}

/** Null while the frame is not whole. */
function unmasked(frame: Buffer): Buffer | null {
  const short = (frame[1] ?? 0) & 0x7f
  const maskAt = { 126: 4, 127: 10 }[short] ?? 2
  if (frame.length < maskAt + 4) return null
  const length = maskAt === 2 ? short : maskAt === 4 ? frame.readUInt16BE(2) : frame.readUInt32BE(6)
  if (frame.length < maskAt + 4 + length) return null
  const payload = frame.subarray(maskAt + 4).map((byte, i) => byte ^ frame.readUInt8(maskAt + (i % 4)))
  return Buffer.concat([Buffer.from([frame.readUInt8(0), short]), frame.subarray(2, maskAt), payload])
}
