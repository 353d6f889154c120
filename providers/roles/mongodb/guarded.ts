import type { Duplex } from 'node:stream'
import { BSON } from 'mongodb'
// @ts-expect-error The library has no types for it, and no public way to its sockets.
import { Connection } from 'mongodb/lib/cmap/connection.js'
import { guard } from '../guard.ts'

const OP_REPLY = 1
const OP_MSG = 2013
const HEADER_BYTES = 16

/**
 * A connection that gives the library only whole answers with one valid document. On a message of length 0 the library loops until
 * the memory is full, and it unpacks compressed ones without a bound.
 */
export class GuardedConnection extends Connection {
  constructor(socket: Duplex, options: unknown) {
    let waiting: Buffer = Buffer.alloc(0)
    const answered = guard(socket, (chunk) => {
      const whole: Buffer[] = []
      waiting = Buffer.concat([waiting, chunk])
      while (waiting.length >= HEADER_BYTES) {
        const [length, opcode] = [waiting.readInt32LE(0), waiting.readInt32LE(12)]
        if (length < HEADER_BYTES || (opcode !== OP_REPLY && opcode !== OP_MSG)) throw notMongo()
        if (length > waiting.length) break
        whole.push(checked(waiting.subarray(0, length), opcode))
        waiting = waiting.subarray(length)
        answered()
      }
      return whole
    })
    super(socket, options)
  }
}

/** OP_REPLY has its number of documents at byte 32. OP_MSG has flags and then the kind of its section, all 0 in an answer to us. */
function checked(message: Buffer, opcode: number): Buffer {
  const isPlain =
    opcode === OP_REPLY
      ? message.readInt32LE(32) === 1
      : message.readInt32LE(HEADER_BYTES) === 0 && message[20] === 0
  if (!isPlain) throw notMongo()
  BSON.deserialize(message.subarray(opcode === OP_REPLY ? 36 : 21))
  return message
}

function notMongo(): Error {
  return new Error('it does not answer as MongoDB')
}
