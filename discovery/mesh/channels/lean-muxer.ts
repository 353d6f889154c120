import type { Stream } from '@libp2p/interface'
import { withPrivateFields } from '../private-fields.ts'
import { hookStreams, type MuxerInit } from './stream-hook.ts'

/** The parts of a yamux stream used here. */
interface WindowedStream {
  readonly state: number
  /** Size of the receive window, in bytes. */
  readonly recvWindow: number
  /** Bytes of the window that the other end may still send. */
  readonly recvWindowCapacity: number
  sendWindowUpdate(): void
}

/** In these states of a yamux stream the next window update also opens the stream, so it must be sent. */
const OPENING = [0, 2]

/**
 * A muxer whose streams send a window update only when half of the window is used up, as the yamux specification suggests.
 * @libp2p/yamux sends one after every frame of data, which costs one more encrypted frame for each small message.
 * A stream fails with MeshError `MSH_LIBRARY` if yamux lacks a field for this.
 */
export function leanMuxer(make: MuxerInit): MuxerInit {
  return hookStreams(make, () => delayWindowUpdates)
}

function delayWindowUpdates(made: Stream): void {
  const stream = withPrivateFields<WindowedStream>('@libp2p/yamux', made, {
    state: 'number',
    recvWindow: 'number',
    recvWindowCapacity: 'number',
    sendWindowUpdate: 'function',
  })
  const send = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const isOpen = !OPENING.includes(stream.state)
    if (isOpen && stream.recvWindowCapacity > stream.recvWindow / 2) return
    send()
  }
}
