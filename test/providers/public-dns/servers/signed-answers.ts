/* The server's side of TSIG, for answers that BIND never gives. */
import { createHmac } from 'node:crypto'
import packet, { type Answer } from 'dns-packet'
import { encodeName, encodeRecord, uint } from '../../../../providers/public-dns/rfc2136/wire.ts'
import { ZONE } from './test-zone.ts'

const SECRET = 'ab//cd+/'
export const KEY_FILE = `key "agent" {\n\talgorithm hmac-sha256;\n\tsecret "${SECRET}";\n};\n`

/** One message of an answer. */
export interface Part {
  readonly answers?: Answer[]
  readonly rcode?: number
  readonly tsigError?: number
  readonly isUnsigned?: boolean
}

export const soa = (serial: number): Answer => ({
  name: ZONE,
  type: 'SOA',
  data: { mname: 'ns', rname: 'admin', serial },
})

/** The messages that answer a request which was signed with `KEY_FILE`. */
export function signedAnswers(request: Buffer, parts: readonly Part[]): Buffer[] {
  const timers = Buffer.concat([uint(1_800_000_000, 6), uint(300)])
  const algorithm = encodeName('hmac-sha256')
  let covered = [request.subarray(-40, -6)]
  return parts.map(({ answers = [], rcode = 0, tsigError = 0, isUnsigned }, i) => {
    const id = request.readUInt16BE(0)
    const message = packet.encode({
      type: 'response',
      id,
      flags: packet.AUTHORITATIVE_ANSWER | rcode,
      answers,
    })
    covered.push(message)
    if (isUnsigned) return message
    const tail = [uint(tsigError), uint(0)]
    const variables =
      i > 0 ? [timers] : [encodeName('agent'), uint(255), uint(0, 4), algorithm, timers, ...tail]
    const mac = createHmac('sha256', Buffer.from(SECRET, 'base64'))
      .update(Buffer.concat([...covered, ...variables]))
      .digest()
    covered = [uint(mac.length), mac]
    const data = Buffer.concat([algorithm, timers, ...covered, uint(id), ...tail])
    const signed = Buffer.concat([message, encodeRecord('agent', 'TSIG', 'ANY', data)])
    signed.writeUInt16BE(1, 10)
    return signed
  })
}
