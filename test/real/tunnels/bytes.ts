import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { until } from '../../until.ts'

export const KB = 1024
export const MB = 1024 * KB

const BLOCK = randomBytes(64 * KB)

/** What arrived at a socket, and how it ended: `FIN`, or the code of an error. */
export interface Received {
  readonly bytes: number
  readonly sha1: string
  readonly end: string
}

/** Writes bytes that differ from block to block, then FIN after `beforeFin`. Resolves with what the other end has to receive. */
export async function send(
  socket: Socket,
  bytes: number,
  beforeFin?: () => Promise<unknown>,
): Promise<Received> {
  const hash = createHash('sha1')
  for (let at = 0; at < bytes; at += BLOCK.length) {
    const block = Buffer.concat([randomBytes(16), BLOCK], Math.min(BLOCK.length, bytes - at))
    hash.update(block)
    await new Promise((resolve) => socket.write(block, resolve))
  }
  await beforeFin?.()
  socket.end()
  return { bytes, sha1: hash.digest('hex'), end: 'FIN' }
}

/** Reads to the end. Never rejects. */
export function receive(socket: Socket): Promise<Received> {
  const hash = createHash('sha1')
  let bytes = 0
  return new Promise((resolve) => {
    const end = (how: string): void => resolve({ bytes, sha1: hash.copy().digest('hex'), end: how })
    const closed = (): void => end((socket.errored as NodeJS.ErrnoException | null)?.code ?? 'closed')
    if (socket.destroyed) return closed()
    if (socket.readableEnded) return end('FIN')
    socket.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      hash.update(chunk)
    })
    socket.on('end', () => end('FIN'))
    socket.on('close', closed).resume()
  })
}

/** Writes as fast as the socket takes it, until the socket is destroyed. */
export function flood(socket: Socket): void {
  socket.write(BLOCK, (error) => {
    if (!error) setImmediate(flood, socket)
  })
}

/** Waits until a count has stood still for `ms`. */
export async function standstill(count: () => Promise<number>, ms: number): Promise<void> {
  let [last, since] = [Number.NaN, 0]
  const standsStill = async (): Promise<boolean> => {
    const now = await count()
    if (now !== last) [last, since] = [now, performance.now()]
    return performance.now() - since >= ms
  }
  await until(standsStill, { why: () => `the count stops growing, and it is ${last}` })
}

/** Sends a text to an echo, and answers whether it came back. False if the connection ends instead. */
export async function echoes(socket: Socket, text = 'hello'): Promise<boolean> {
  if (socket.destroyed) return false
  const over = new AbortController()
  const events = ['data', 'end', 'close'].map((event) => once(socket, event, { signal: over.signal }))
  socket.resume().write(text)
  const [answer] = await Promise.race(events).catch(() => [])
  over.abort()
  return String(answer) === text
}

/** Serves an echo. */
export function echo(socket: Socket): void {
  socket.pipe(socket)
}
