import type { MessageStream, Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { withPrivateFields } from '../private-fields.ts'

/** A muxer as libp2p takes it in its options. */
export type MuxerInit = () => StreamMuxerFactory

interface StreamMaker {
  onCreateStream(...args: unknown[]): Stream
  onRemoteStream(stream: Stream): void
}

/**
 * Lets a hook change each stream of yamux before anybody uses it, whichever end opens it. `hookFor` is called once for each
 * connection. A connection fails with MeshError `MSH_LIBRARY` if yamux lacks a method for this.
 */
export function hookStreams(
  make: MuxerInit,
  hookFor: (connection: MessageStream, muxer: StreamMuxer) => (stream: Stream) => void,
): MuxerInit {
  return () => {
    const factory = make()
    return {
      protocol: factory.protocol,
      createStreamMuxer(connection) {
        const muxer = factory.createStreamMuxer(connection)
        install(muxer, hookFor(connection, muxer))
        return muxer
      },
    }
  }
}

function install(muxer: StreamMuxer, hook: (stream: Stream) => void): void {
  const maker = withPrivateFields<StreamMaker>('@libp2p/yamux', muxer, {
    onCreateStream: 'function',
    onRemoteStream: 'function',
  })
  const create = maker.onCreateStream.bind(maker)
  maker.onCreateStream = (...args) => {
    const stream = create(...args)
    hook(stream)
    return stream
  }
  const announce = maker.onRemoteStream.bind(maker)
  maker.onRemoteStream = (stream) => {
    hook(stream)
    announce(stream)
  }
}
