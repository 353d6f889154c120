/*
 * How a guard has another host's agent renew its lease session (ADR 105). All fields have a fixed length, and no name travels in clear text.
 *
 *   guard → agent   the greeting, by which the mesh port knows such a connection
 *   agent → guard   a challenge
 *   guard → agent   the id of the session, a challenge, and a proof of the session's key for both challenges
 *   agent → guard   after the renewal, one proof for each lease that the session still holds
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { ByteReader } from '../../runtime/byte-reader.ts'
import type { RenewalOrder } from './files.ts'

/** What the agent that answers a guard works with. */
export interface RenewalAnswerer {
  /** Returns the keys that the guard of a session may have. There are several while the cluster key changes. */
  keysOf(session: string): readonly Uint8Array[]
  /** Renews a session, and returns the leases that it holds afterwards. */
  renew(session: string): Promise<readonly string[]>
}

const CHALLENGE_BYTES = 16
const PROOF_BYTES = 32
/** The length of a UUID. */
const SESSION_BYTES = 36
const PROOFS_MAX = 10_000

/**
 * Has one other host renew the session, and returns those leases of the order that the session has held after this call began.
 * @throws errors of the socket, or the reason of the signal
 */
export async function askForRenewal(
  { greeting, session, key, leases }: RenewalOrder,
  peer: RenewalOrder['peers'][number],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const socket = connect({ ...peer, signal, noDelay: true }).on('error', () => {})
  try {
    socket.write(Buffer.from(greeting, 'hex'))
    const reader = new ByteReader(socket)
    const own = randomBytes(CHALLENGE_BYTES)
    const prove = proverOf(Buffer.from(key, 'hex'), await reader.read(CHALLENGE_BYTES), own)
    socket.write(Buffer.concat([Buffer.from(session, 'latin1'), own, prove('renew')]))
    const proofs = new Set<string>()
    while (proofs.size < PROOFS_MAX && !(await reader.hasEnded()))
      proofs.add((await reader.read(PROOF_BYTES)).toString('hex'))
    return leases.filter((lease) => proofs.has(prove(`holds ${lease}`).toString('hex')))
  } finally {
    socket.destroy()
  }
}

/** Answers a guard whose greeting has been read. One that proves no key gets nothing. @throws errors of the socket or of `renew` */
export async function answerRenewal(socket: Socket, { keysOf, renew }: RenewalAnswerer): Promise<void> {
  const own = randomBytes(CHALLENGE_BYTES)
  socket.write(own)
  const request = await new ByteReader(socket).read(SESSION_BYTES + CHALLENGE_BYTES + PROOF_BYTES)
  const session = request.toString('latin1', 0, SESSION_BYTES)
  const prove = keysOf(session)
    .map((key) => proverOf(key, own, request.subarray(SESSION_BYTES, -PROOF_BYTES)))
    .find((each) => timingSafeEqual(each('renew'), request.subarray(-PROOF_BYTES)))
  const held = prove === undefined ? [] : (await renew(session)).map((lease) => prove(`holds ${lease}`))
  socket.end(Buffer.concat(held))
}

/** Returns the function that signs statements for one connection. */
function proverOf(key: Uint8Array, ofAgent: Buffer, ofGuard: Buffer): (statement: string) => Buffer {
  return (statement) => createHmac('sha256', key).update(ofAgent).update(ofGuard).update(statement).digest()
}
