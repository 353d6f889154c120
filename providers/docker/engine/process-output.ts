import { ByteReader } from '../../../runtime/byte-reader.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { within } from '../../../runtime/wait.ts'
import type { ContainerProcess } from './process.ts'

/** Takes a piece of output, and resolves when it is ready for more. */
export type OutputSink = (stream: 'stdout' | 'stderr', bytes: Buffer) => Promise<void>

const LOOK_MS = 250
/** More than the engine and its pipes hold of a process that has ended. */
const REST_BYTES = 4 * 1024 * 1024
const AHEAD_BYTES_MAX = 8 * REST_BYTES

/**
 * Hands the output of a process to a sink, at the pace of the sink. Docker silently drops what it could not deliver two seconds after
 * the end of a process. So while the sink lags, this asks whether the process has ended, and then reads the rest into memory.
 * @throws what the socket or the sink throws
 */
export async function copyOutput(
  process: Pick<ContainerProcess, 'socket' | 'isRunning'>,
  hasTerminal: boolean,
  sink: OutputSink,
): Promise<void> {
  let delivered: Promise<unknown> = Promise.resolve()
  let aheadBytes = 0
  let allowedBytes = 0
  let lookAtMs = systemClock.now() + LOOK_MS
  for await (const [stream, bytes] of piecesOf(process.socket, hasTerminal)) {
    aheadBytes += bytes.length
    delivered = delivered.then(async () => {
      await sink(stream, bytes)
      aheadBytes -= bytes.length
    })
    delivered.catch(() => {})
    while (aheadBytes > allowedBytes) {
      await within(systemClock, LOOK_MS, delivered, () => {})
      if (systemClock.now() < lookAtMs) continue
      // The engine holds its answer back during those two seconds, so a late one counts as the end.
      const isRunning = await within(
        systemClock,
        LOOK_MS,
        process.isRunning().catch(() => false),
        () => false,
      )
      allowedBytes = isRunning ? 0 : Math.min(aheadBytes + REST_BYTES, AHEAD_BYTES_MAX)
      lookAtMs = systemClock.now() + LOOK_MS
    }
  }
  await delivered
}

/** Without a terminal, each piece has a head of eight bytes that names its stream and its length. */
async function* piecesOf(
  socket: AsyncIterable<Buffer>,
  hasTerminal: boolean,
): AsyncGenerator<Parameters<OutputSink>> {
  if (hasTerminal) {
    for await (const bytes of socket) yield ['stdout', bytes]
    return
  }
  const reader = new ByteReader(socket)
  while (!(await reader.hasEnded())) {
    const head = await reader.read(8)
    for await (const bytes of reader.pieces(head.readUInt32BE(4)))
      yield [head[0] === 1 ? 'stdout' : 'stderr', bytes]
  }
}
