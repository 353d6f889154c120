import { noLeader } from '../errors.ts'
import type { Position } from '../pair/rounds.ts'
import { encodeRecord } from '../state/codec.ts'
import { answerRpc } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'

/** No frame and no request begins with these bytes. The era follows in two bytes, or after a takeover in four. */
const MARK = 0xff
const WIDE_MARK = 0xfe
const POSITION_REQUEST = Buffer.from(encodeRecord({ op: 'position' }))

/** What passes between eras. */
interface AcrossEras {
  readonly position: (asker: string) => Promise<Position>
  /** A message of another era has come from `peer`. */
  readonly differs: (peer: string) => void
}

function headerOf(era: number): Uint8Array {
  if (era <= 0xffff) return Uint8Array.of(MARK, era >> 8, era)
  return Uint8Array.of(WIDE_MARK, era >> 24, era >> 16, era >> 8, era)
}

function headerBytes(frame: Uint8Array): number {
  if (frame[0] === WIDE_MARK) return 5
  return frame[0] === MARK ? 3 : 0
}

function eraIn(frame: Uint8Array): number {
  let era = 0
  for (let at = 1; at < headerBytes(frame); at++) era = era * 256 + (frame[at] ?? 0)
  return era
}

/**
 * Lets only nodes of one era talk to each other: a node that has slept through two moves must not vote with its old log.
 * Era 0 has no header, so older releases belong to it. The handlers can be replaced.
 */
export function eraTransport(inner: Transport, era: () => number, across: AcrossEras): Transport {
  const refuse = (_: string, payload: Uint8Array) =>
    answerRpc(
      payload,
      () => '',
      () => Promise.reject(noLeader()),
    )
  const wrap = (payload: Uint8Array) => (era() === 0 ? payload : Buffer.concat([headerOf(era()), payload]))
  const isOurs = (frame: Uint8Array) => era() === eraIn(frame)
  const unwrap = (frame: Uint8Array) =>
    headerBytes(frame) === 0 ? frame : frame.subarray(headerBytes(frame))
  let onMessage: Parameters<Transport['onMessage']>[0] = () => {}
  let onRequest = refuse
  inner.onMessage((from, frame) => {
    if (isOurs(frame)) onMessage(from, unwrap(frame))
    else across.differs(from)
  })
  inner.onRequest((from, frame) => {
    if (POSITION_REQUEST.equals(frame))
      return answerRpc(
        frame,
        () => '',
        () => across.position(from),
      )
    return (isOurs(frame) ? onRequest : refuse)(from, unwrap(frame))
  })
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
