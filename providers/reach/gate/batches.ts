import type { Timer, Timers } from '../../../runtime/clock.ts'
import type { GateUsage, GiveUpReason } from './limits.ts'

/** What one connection of the gate works with. */
export interface BatchCollaborators {
  readonly project: string
  readonly confirm: (signal: AbortSignal) => Promise<void>
  readonly clock: Timers
  readonly usage: GateUsage
}

/** The bytes that one confirmation releases. A batch without bytes stands for the end of the connection. */
export interface Batch {
  readonly chunks: Buffer[]
  /** It begins with the first byte of an answer. */
  readonly isFirst: boolean
}

interface HeldBatch extends Batch {
  readonly sinceMs: number
  readonly timers: readonly [gathered: Timer, expired: Timer]
  isDue: boolean
}

interface BatchListener {
  onConfirmed(batch: Batch): void
  /** Receives the oldest unconfirmed batch. Nothing is confirmed afterwards. */
  onGivenUp(batch: Batch): void
}

/** How long the beginning of an answer waits for the rest, so that one confirmation serves both. A snapshot may pause the sender in between. */
export const GATHER_MS = 50

/** The unconfirmed bytes of one connection: a batch whose confirmation runs, and one that gathers what arrives meanwhile. */
export class Batches {
  readonly #with: BatchCollaborators
  readonly #listener: BatchListener
  #gathering: HeldBatch | null = null
  #confirming: { readonly batch: HeldBatch; readonly call: AbortController } | null = null

  constructor(collaborators: BatchCollaborators, listener: BatchListener) {
    this.#with = collaborators
    this.#listener = listener
  }

  get isEmpty(): boolean {
    return this.#gathering === null && this.#confirming === null
  }

  /** Holds bytes until a confirmation that has not begun yet. */
  add(chunks: readonly Buffer[], isFirst: boolean): void {
    const { clock, usage, project } = this.#with
    const fits = !this.isEmpty || usage.count(project, 1)
    this.#gathering ??= {
      chunks: [],
      isFirst,
      isDue: false,
      sinceMs: clock.now(),
      timers: [
        clock.after(GATHER_MS, () => this.flush()),
        clock.after(usage.limits.heldMsMax, () => this.#giveUp('timeout')),
      ],
    }
    this.#gathering.chunks.push(...chunks)
    if (!fits) this.#giveUp('busy')
  }

  /** Asks for the confirmation of the gathered bytes, at once or as soon as the running one has ended. */
  flush(): void {
    const batch = this.#gathering
    if (batch === null) return
    batch.isDue = true
    if (this.#confirming !== null) return
    const call = new AbortController()
    batch.timers[0].cancel()
    this.#gathering = null
    this.#confirming = { batch, call }
    this.#with.confirm(call.signal).then(
      () => call.signal.aborted || this.#release(batch),
      () => call.signal.aborted || this.#giveUp('refused'),
    )
  }

  /** Drops all bytes, and aborts their confirmation. */
  clear(): void {
    if (this.isEmpty) return
    for (const batch of [this.#confirming?.batch, this.#gathering])
      for (const timer of batch?.timers ?? []) timer.cancel()
    this.#confirming?.call.abort()
    this.#confirming = null
    this.#gathering = null
    this.#with.usage.count(this.#with.project, -1)
  }

  #release(batch: HeldBatch): void {
    const { clock, usage, project } = this.#with
    for (const timer of batch.timers) timer.cancel()
    this.#confirming = null
    usage.released(project, clock.now() - batch.sinceMs)
    if (this.isEmpty) usage.count(project, -1)
    this.#listener.onConfirmed(batch)
    if (this.#gathering?.isDue) this.flush()
  }

  #giveUp(reason: GiveUpReason): void {
    const oldest = this.#confirming?.batch ?? this.#gathering
    if (oldest === null) return
    this.clear()
    this.#with.usage.gaveUp(this.#with.project, reason)
    this.#listener.onGivenUp(oldest)
  }
}
