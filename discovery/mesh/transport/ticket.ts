import { randomBytes } from 'node:crypto'

/** The first byte of a connection that presents a ticket. A connection of libp2p begins with 0x13. */
export const TICKET_MARK = 0
const SECRET_BYTES = 16
/** The mark and the ticket. */
export const PRESENTED_BYTES = 1 + SECRET_BYTES

/** A random name for one TCP connection that a member has announced, in hexadecimal. It is valid once. */
export function drawTicket(): string {
  return randomBytes(SECRET_BYTES).toString('hex')
}

/** Whether another node sent a well-formed ticket. */
export function isTicket(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)
}

/** The first bytes of the connection that has this ticket. */
export function encodeTicket(ticket: string): Buffer {
  return Buffer.concat([Uint8Array.of(TICKET_MARK), Buffer.from(ticket, 'hex')])
}

/** The ticket in the first {@link PRESENTED_BYTES} of a connection. */
export function decodeTicket(head: Buffer): string {
  return head.toString('hex', 1, PRESENTED_BYTES)
}
