import type { Duplex } from 'node:stream'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import { resetStream } from '../../../runtime/reset.ts'
import type { ReachMetrics } from '../metrics.ts'
import type { TrafficUsage } from '../usage.ts'
import type { Pace } from './pace.ts'

/** What all splices of an agent share. */
export interface SpliceCollaborators {
  readonly pace: Pace
  readonly clock: Timers
  readonly usage: TrafficUsage
  readonly metrics: ReachMetrics
}

/** Answers how many milliseconds these bytes must wait. */
export type Throttle = (bytes: number) => number

/** A connection that is closed in one direction and silent in the other ends after this, or at most twice this. */
const HALF_OPEN_MS = 10 * 60_000

/**
 * Carries bytes between a client and a service, no faster than the reader takes them. A FIN is passed on behind its data. Anything
 * else that ends one side resets the other, so that a download that was cut off never looks complete.
 */
export class Splice {
  /** Bytes that went to the service. */
  sent = 0
  /** Bytes that came from it. */
  received = 0
  /** Whether the last bytes went to the service, which has probably not answered them yet. */
  awaitsAnswer = false
  /** Never rejects. */
  readonly ended: Promise<'closed' | 'reset'>
  readonly #ends: readonly [Duplex, Duplex]
  readonly #with: SpliceCollaborators
  readonly #throttle: Throttle | undefined
  readonly #resolve: (how: 'closed' | 'reset') => void
  #isOver = false
  #halfOpen: Timer | undefined

  /** Each end is a socket with `allowHalfOpen`, or a stream that tells its peer when it is destroyed early. */
  constructor(client: Duplex, service: Duplex, collaborators: SpliceCollaborators, throttle?: Throttle) {
    const { promise, resolve } = Promise.withResolvers<'closed' | 'reset'>()
    this.ended = promise
    this.#resolve = resolve
    this.#ends = [client, service]
    this.#with = collaborators
    this.#throttle = throttle
    this.#pump(client, service, true)
    this.#pump(service, client, false)
    if (client.destroyed || service.destroyed) this.reset()
  }

  /** Resets both sides, unless the splice has ended. */
  reset(): void {
    if (this.#finish('reset')) for (const end of this.#ends) resetStream(end)
  }

  #pump(from: Duplex, to: Duplex, isRequest: boolean): void {
    const { pace, clock } = this.#with
    const resume = (): void => void from.resume()
    let held: Promise<void> | undefined
    const pass = (chunk: Buffer): void => {
      this.#count(chunk.length, isRequest)
      const hasRoom = to.write(chunk)
      const hasTime = pace.spend(chunk.length)
      if (hasRoom && hasTime) return
      from.pause()
      if (hasRoom) pace.wait(resume)
      else to.once('drain', hasTime ? resume : () => pace.wait(resume))
    }
    from.on('data', (chunk: Buffer) => {
      const waitMs = this.#throttle?.(chunk.length) ?? 0
      if (waitMs === 0) return pass(chunk)
      from.pause()
      held = new Promise<void>((resolve) => clock.after(waitMs, resolve)).then(() => {
        resume()
        if (!this.#isOver) pass(chunk)
      })
    })
    const end = (): void => {
      if (this.#isOver) return
      to.end()
      if (this.#halfOpen === undefined) this.#watchHalfOpen()
    }
    // A stream tells its end right after its last chunk, even while it is paused.
    const ended = (): void => void Promise.resolve(held).then(end)
    if (from.readableEnded) ended()
    else from.on('end', ended)
    from.on('error', () => this.reset())
    from.on('close', () => {
      if (!from.readableEnded || !from.writableFinished) this.reset()
      else if (to.closed) this.#finish('closed')
    })
    resume()
  }

  #count(bytes: number, isRequest: boolean): void {
    this.awaitsAnswer = isRequest
    this[isRequest ? 'sent' : 'received'] += bytes
    this.#with.usage.bytes[isRequest ? 'to_service' : 'from_service'] += bytes
  }

  #watchHalfOpen(): void {
    const before = this.sent + this.received
    this.#halfOpen = this.#with.clock.after(HALF_OPEN_MS, () =>
      this.sent + this.received === before ? this.reset() : this.#watchHalfOpen(),
    )
  }

  /** False if it had ended before. */
  #finish(how: 'closed' | 'reset'): boolean {
    if (this.#isOver) return false
    this.#isOver = true
    this.#halfOpen?.cancel()
    this.#with.metrics.ends.inc({ how })
    this.#resolve(how)
    return true
  }
}
