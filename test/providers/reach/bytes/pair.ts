import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Carrier } from '../../../../providers/reach/bytes/carrier.ts'
import type { CarriedStream } from '../../../../providers/reach/bytes/stream.ts'
import { FakeTimers } from '../../../fake-timers.ts'
import { counters } from '../counters.ts'

/** Each direction of a line. Its queue has no end, like that of a kernel. */
export interface Line {
  delayMs: number
  bytesPerMs: number
  isCut?: boolean
}

/** Two carriers over a line in virtual time. A test may change the line as it goes. */
export function pair(line: Line) {
  const clock = new FakeTimers()
  const ends = [0, 1].map((at): Duplex => {
    let [busyUntilMs, lastMs] = [0, 0]
    const send = (chunk: Buffer): void => {
      busyUntilMs = Math.max(busyUntilMs, clock.now()) + chunk.length / line.bytesPerMs
      lastMs = Math.max(lastMs, busyUntilMs + line.delayMs)
      if (!line.isCut) clock.after(lastMs - clock.now(), () => ends[1 - at].push(chunk))
    }
    return new Duplex({
      read() {},
      writev(chunks, done) {
        send(Buffer.concat(chunks.map(({ chunk }) => chunk)))
        done()
      },
    })
  })
  const accepted: CarriedStream[] = []
  const { usage, metrics } = counters()
  const caller = new Carrier(ends[0], { clock, usage, metrics })
  const onOpen = async (_: unknown, stream: CarriedStream) => () => void accepted.push(stream)
  const owner = new Carrier(ends[1], { clock, ...counters(), onOpen })

  /** Lets time pass, at most until `isDone`. Answers how much has passed. */
  const run = async (ms: number, isDone = () => false): Promise<number> => {
    const [from, stepMs] = [clock.now(), Math.max(1, Math.min(line.delayMs / 5, 100))]
    for (await nextTurn(); clock.now() - from < ms && !isDone(); await nextTurn()) clock.advance(stepMs)
    return clock.now() - from
  }
  /** Answers the caller's end of a new stream, and the owner's. */
  const open = async (): Promise<readonly [CarriedStream, CarriedStream]> => {
    let isAnswered = false
    const opened = caller.open({}, new AbortController().signal).finally(() => (isAnswered = true))
    await run(60_000, () => isAnswered)
    return [await opened, accepted[accepted.length - 1]]
  }
  /** Starts an endless download. Answers a function that tells how much has arrived. */
  const download = async (): Promise<() => number> => {
    const [client, server] = await open()
    let bytes = 0
    client.on('data', (chunk: Buffer) => (bytes += chunk.length))
    flood(server)
    return () => bytes
  }
  return { caller, owner, usage, run, open, download }
}

const BLOCK = Buffer.alloc(64 * 1024)

/** Writes for ever. */
export function flood(stream: Duplex): void {
  stream.write(BLOCK, (error) => {
    if (!error) flood(stream)
  })
}
