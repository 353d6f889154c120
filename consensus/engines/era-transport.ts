import { noLeader } from '../errors.ts'
import { answerRpc } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'

/** No frame and no request begins with this byte. */
const MARK = 0xff
const HEADER_BYTES = 3

/**
 * Lets only nodes of one era talk to each other: a node that has slept through two moves must not vote with its old log.
 * Era 0 has no header, so older releases belong to it. The handlers can be replaced.
 */
export function eraTransport(inner: Transport, era: () => number): Transport {
  const refuse = (_: string, payload: Uint8Array) =>
    answerRpc(
      payload,
      () => '',
      () => Promise.reject(noLeader()),
    )
  const wrap = (payload: Uint8Array) =>
    era() === 0 ? payload : Buffer.concat([Uint8Array.of(MARK, era() >> 8, era()), payload])
  const isOurs = (frame: Uint8Array) =>
    era() === (frame[0] === MARK ? ((frame[1] ?? 0) << 8) | (frame[2] ?? 0) : 0)
  const unwrap = (frame: Uint8Array) => (frame[0] === MARK ? frame.subarray(HEADER_BYTES) : frame)
  let onMessage: Parameters<Transport['onMessage']>[0] = () => {}
  let onRequest = refuse
  inner.onMessage((from, frame) => {
    if (isOurs(frame)) onMessage(from, unwrap(frame))
  })
  inner.onRequest((from, frame) => (isOurs(frame) ? onRequest : refuse)(from, unwrap(frame)))
  return {
    send: (to, payload) => inner.send(to, wrap(payload)),
    request: (to, payload, options) => inner.request(to, wrap(payload), options),
    isConnected: (peer) => inner.isConnected(peer),
    onMessage(handler) {
      onMessage = handler
    },
    onRequest(handler) {
      onRequest = handler
    },
  }
}
