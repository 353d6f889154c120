import type { MessageStream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { Shortcut } from './shortcut.ts'

/** The parts of a yamux stream used here. */
interface WindowedStream {
  readonly state: number
  /** Size of the receive window, in bytes. */
  readonly recvWindow: number
  /** Bytes of the window that the other end may still send. */
  readonly recvWindowCapacity: number
  sendWindowUpdate(): void
}

interface StreamMaker {
  onCreateStream(...args: unknown[]): unknown
  onRemoteStream(stream: unknown): void
}

/** In these states of a yamux stream the next window update also opens the stream, so it must be sent. */
const OPENING = [0, 2]

/**
 * A muxer whose streams send a window update only when half of the window is used up, as the yamux specification suggests.
 * @libp2p/yamux sends one after every frame of data, which costs one more encrypted frame for each small message.
 * The streams also take the {@link Shortcut}.
 */
export function leanMuxer(make: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => thin(createStreamMuxer(connection), connection)
    return factory
  }
}

function thin(muxer: StreamMuxer, connection: MessageStream): StreamMuxer {
  const maker: unknown = muxer
  if (!makesStreams(maker)) return muxer
  const shortcut = Shortcut.of(connection, muxer)
  const create = maker.onCreateStream.bind(maker)
  maker.onCreateStream = (...args) => {
    const stream = create(...args)
    if (isWindowed(stream)) thinStream(stream, shortcut)
    return stream
  }
  const announce = maker.onRemoteStream.bind(maker)
  maker.onRemoteStream = (stream) => {
    if (isWindowed(stream)) thinStream(stream, shortcut)
    announce(stream)
  }
  return muxer
}

function thinStream(stream: WindowedStream, shortcut: Shortcut | undefined): void {
  shortcut?.add(stream)
  const send = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const isOpen = !OPENING.includes(stream.state)
    if (isOpen && stream.recvWindowCapacity > stream.recvWindow / 2) return
    send()
  }
}

function makesStreams(muxer: unknown): muxer is StreamMaker {
  const { onCreateStream, onRemoteStream } = (muxer ?? {}) as Partial<StreamMaker>
  return typeof onCreateStream === 'function' && typeof onRemoteStream === 'function'
}

function isWindowed(stream: unknown): stream is WindowedStream {
  const { state, recvWindow, recvWindowCapacity, sendWindowUpdate } = (stream ??
    {}) as Partial<WindowedStream>
  return (
    [state, recvWindow, recvWindowCapacity].every((value) => typeof value === 'number') &&
    typeof sendWindowUpdate === 'function'
  )
}
