import { constants } from 'node:os'
import type { Container } from './engine/container.ts'

const { SIGINT, SIGKILL, SIGQUIT, SIGTERM } = constants.signals
/** Signals that end most programs, whatever signal their container names. */
const COMMON: ReadonlySet<number> = new Set([SIGINT, SIGQUIT, SIGTERM])
const REAL_TIME: Readonly<Record<string, number>> = { SIGRTMIN: 34, SIGRTMAX: 64 }
/** The engine's default time between the signal and the kill. */
const GRACE_MS = 10_000
/** Time for the engine to kill a container and to say so. */
const KILL_MS = 5_000
/** Stands for a stop without a limit. */
const STOP_MS_MAX = 86_400_000

/** How long a stop of this container may last, in milliseconds: from 15 seconds to a day. */
export function stopMs({ stopTimeoutSeconds }: Container): number {
  const ownMs = (stopTimeoutSeconds ?? 0) * 1000
  return ownMs < 0 ? STOP_MS_MAX : Math.min(STOP_MS_MAX, Math.max(GRACE_MS, ownMs) + KILL_MS)
}

/**
 * How long a container counts as stopping after a signal, in milliseconds; 0 if the signal asks for something else. The
 * engine reports `docker stop` and `docker kill` alike, so only a program that runs on after this time has ignored it.
 */
function stoppingMs(container: Container, signal: number): number {
  if (signal === SIGKILL) return STOP_MS_MAX
  if (signal === signalNumber(container.stopSignal)) return stopMs(container)
  return COMMON.has(signal) ? GRACE_MS + KILL_MS : 0
}

/** Reads `28`, `SIGWINCH`, `winch` or `SIGRTMIN+3`; null for anything else. */
function signalNumber(text: string): number | null {
  if (/^[0-9]{1,2}$/.test(text)) return Number(text)
  const [, name, offset = '0'] = /^(?:SIG)?([A-Z0-9]+)([+-][0-9]{1,2})?$/.exec(text.toUpperCase()) ?? []
  const known: Readonly<Record<string, number>> = { ...constants.signals, ...REAL_TIME }
  const number = known[`SIG${name}`]
  return number === undefined ? null : number + Number(offset)
}

interface Signalled {
  /** When each signal came last. */
  readonly times: Map<number, number>
  /** The run that got them; null until the container is inspected. */
  startedAt: string | null
}

/** Knows which containers are asked to end. It keeps the signals themselves, because one may come before the first inspection. */
export class Stops {
  readonly #containers: ReadonlyMap<string, Container>
  readonly #signalled = new Map<string, Signalled>()
  /** The containers whose end the engine has reported since their last inspection, and whether an inspection has failed since. */
  readonly #died = new Map<string, { hasFailed: boolean }>()

  /** @param containers the caller's picture of the engine, by id */
  constructor(containers: ReadonlyMap<string, Container>) {
    this.#containers = containers
  }

  /** Notes a signal as the engine spells it. */
  signalled(id: string, signal: string, nowMs: number): void {
    const number = signalNumber(signal)
    if (number === null) return
    const known: Signalled = this.#signalled.get(id) ?? { times: new Map(), startedAt: null }
    known.times.set(number, nowMs)
    this.#signalled.set(id, known)
  }

  /** Notes that the engine has reported the end of a container. */
  died(id: string): void {
    this.#died.set(id, { hasFailed: false })
  }

  /**
   * Call it when a container could not be inspected, as while the engine hangs in the unmount of its files. If it has died, it counts
   * as stopping from now on, because the picture goes on showing it as running.
   */
  uninspected(id: string): void {
    if (this.#died.has(id)) this.#died.set(id, { hasFailed: true })
  }

  /** Forgets the signals and the end of a container that has started anew. */
  started(id: string): void {
    this.#died.delete(id)
    this.#signalled.delete(id)
  }

  /** Call it when the picture of a container is new. Signals count only for the run that got them. */
  inspected(id: string): void {
    this.#died.delete(id)
    const [known, container] = [this.#signalled.get(id), this.#containers.get(id)]
    if (known === undefined) return
    known.startedAt ??= container?.startedAt ?? null
    const isUp = container?.state === 'running' || container?.state === 'paused'
    if (!isUp || known.startedAt !== container.startedAt) this.#signalled.delete(id)
  }

  /** True if the container was asked to end and its time for that is not over, or if it has ended unseen. */
  has(id: string, nowMs: number): boolean {
    return this.#died.get(id)?.hasFailed === true || this.#untilMs(id) > nowMs
  }

  /** When `expire` has something to do; Infinity if never. */
  get nextMs(): number {
    return Math.min(...[...this.#signalled.keys()].map((id) => this.#untilMs(id)))
  }

  /** Forgets the containers whose time is over. True if there were any. */
  expire(nowMs: number): boolean {
    for (const id of this.#died.keys()) if (!this.#containers.has(id)) this.#died.delete(id)
    const over = [...this.#signalled.keys()].filter((id) => this.#untilMs(id) <= nowMs)
    for (const id of over) this.#signalled.delete(id)
    return over.length > 0
  }

  #untilMs(id: string): number {
    const container = this.#containers.get(id)
    const times = [...(this.#signalled.get(id)?.times ?? [])]
    return Math.max(
      ...times.map(([signal, atMs]) => atMs + (container ? stoppingMs(container, signal) : GRACE_MS)),
    )
  }
}
