const TEXT =
  'The request may or may not have taken effect: its result could not be confirmed. Check before you repeat it.\n'

/**
 * Replaces an answer that is given up. A reset would not do: if a reused connection ends before the first byte of the answer, Traefik
 * repeats a request that has an `Idempotency-Key` and no body.
 */
export const UNCONFIRMED = Buffer.from(
  `HTTP/1.1 504 Gateway Timeout\r\nContent-Type: text/plain\r\nContent-Length: ${TEXT.length}\r\nConnection: close\r\n\r\n${TEXT}`,
)

/**
 * Adds `Connection: close` to an answer whose connection has ended while it was held. Otherwise Traefik would send its next request
 * there in the moment before it sees that end, and fail it.
 */
export function announcingClose(answer: Buffer): Buffer {
  if (!/^HTTP\/1\.1 [2-5]/.test(answer.toString('latin1', 0, 10))) return answer
  const at = answer.indexOf('\n') + 1
  return Buffer.concat([answer.subarray(0, at), Buffer.from('Connection: close\r\n'), answer.subarray(at)])
}
