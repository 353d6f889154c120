import type { Duplex } from 'node:stream'

/** Resolves with what a paused end does first: it has a byte to read, or it ends without one. The bytes stay in the stream. */
export function firstSign(end: Duplex): Promise<'data' | 'ended'> {
  if (end.destroyed || end.readableEnded) return Promise.resolve('ended')
  return new Promise((resolve) => {
    const settle = (): void => {
      end.off('readable', settle).off('end', settle).off('close', settle)
      resolve(end.readableLength > 0 && !end.destroyed ? 'data' : 'ended')
    }
    end.on('readable', settle).on('end', settle).on('close', settle)
  })
}
