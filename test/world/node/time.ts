import perfHooks from 'node:perf_hooks'
import timers from 'node:timers'
import promises from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Event } from '../kernel/events.ts'
import { currentProcess, type Process } from '../kernel/process.ts'
import { replace } from './replace.ts'

/** A turn of the event loop takes this long, so that code which polls in turns sees the time pass. */
const TURN_MS = 0.01
const DELAY_MS_MAX = 2 ** 31 - 1

/** A timeout, an interval or an immediate. */
class Timer {
  readonly #process: Process
  readonly #delayMs: number
  readonly #repeats: boolean
  #fire: (() => void) | null
  #event: Event | null = null
  #hasRef = true

  constructor(process: Process, delayMs: number, repeats: boolean, fire: () => void) {
    this.#process = process
    this.#delayMs = delayMs
    this.#repeats = repeats
    this.#fire = fire
    this.refresh()
  }

  refresh(): this {
    if (this.#event !== null) this.#event.run = null
    if (this.#fire === null) return this
    const event = this.#process.after(this.#delayMs, () => {
      // A paused process may have changed the timer before it got to this event.
      if (this.#event !== event) return
      if (this.#repeats) this.refresh()
      this.#fire?.()
    })
    this.#event = event
    return this
  }

  close(): this {
    this.#fire = null
    return this.refresh()
  }

  ref(): this {
    this.#hasRef = true
    return this
  }

  unref(): this {
    this.#hasRef = false
    return this
  }

  hasRef(): boolean {
    return this.#hasRef
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

type Callback = (...args: unknown[]) => void

function delayOf(ms: unknown): number {
  return Number(ms) >= 1 && Number(ms) <= DELAY_MS_MAX ? Math.trunc(Number(ms)) : 1
}

function wait(process: Process, delayMs: number, value: unknown, signal?: AbortSignal): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.close()
      const error = new Error('The operation was aborted', { cause: signal?.reason })
      reject(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }))
    }
    const timer = new Timer(process, delayMs, false, () => {
      signal?.removeEventListener('abort', abort)
      resolve(value)
    })
    if (signal?.aborted) abort()
    else signal?.addEventListener('abort', abort, { once: true })
  })
}

function sinceStartMs({ host, startedMs }: Process): number {
  return host.nowMs() - startedMs
}

function replaceTimers(owner: typeof timers | typeof globalThis): void {
  for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate'] as const) {
    const real = owner[name] as (timer: unknown) => void
    Object.assign(owner, {
      [name]: (timer: unknown) => (timer instanceof Timer ? void timer.close() : real(timer)),
    })
  }
  replace(owner, {
    setTimeout: (process, run: Callback, ms: number, ...args: unknown[]) =>
      new Timer(process, delayOf(ms), false, () => run(...args)),
    setInterval: (process, run: Callback, ms: number, ...args: unknown[]) =>
      new Timer(process, delayOf(ms), true, () => run(...args)),
    setImmediate: (process, run: Callback, ...args: unknown[]) =>
      new Timer(process, TURN_MS, false, () => run(...args)),
  })
  for (const name of ['setTimeout', 'setImmediate'] as const)
    Object.defineProperty(owner[name], promisify.custom, { value: promises[name] })
}

function replaceDate(): void {
  replace(Date, { now: ({ host }) => Math.floor(host.wallMs()) })
  globalThis.Date = new Proxy(Date, {
    construct: (Real, args, target) =>
      Reflect.construct(Real, args.length === 0 && currentProcess() ? [Real.now()] : args, target),
  })
}

/** Gives the processes of a world its virtual time. Code takes none of that time, so the event loop is never late or busy. */
export function replaceTime(): void {
  type Options = { readonly signal?: AbortSignal }
  replace(promises, {
    setTimeout: (process, ms: number, value: unknown, options?: Options) =>
      wait(process, delayOf(ms), value, options?.signal),
    setImmediate: (process, value: unknown, options?: Options) =>
      wait(process, TURN_MS, value, options?.signal),
  })
  replaceTimers(timers)
  replaceTimers(globalThis)
  replaceDate()
  replace(AbortSignal, {
    timeout(process, ms: number) {
      const timeout = new AbortController()
      process.after(delayOf(ms), () =>
        timeout.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
      )
      return timeout.signal
    },
  })
  replace(performance, {
    now: sinceStartMs,
    eventLoopUtilization: (process) => ({ idle: sinceStartMs(process), active: 0, utilization: 0 }),
  })
  replace(process.hrtime, { bigint: ({ host }) => BigInt(Math.floor((host.nowMs() - host.bootedMs) * 1e6)) })
  replace(process, {
    uptime: (process) => sinceStartMs(process) / 1000,
    hrtime(_, [seconds, nanoseconds] = [0, 0]) {
      const total = process.hrtime.bigint() - BigInt(seconds) * 1_000_000_000n - BigInt(nanoseconds)
      return [Number(total / 1_000_000_000n), Number(total % 1_000_000_000n)]
    },
  })
  replace(perfHooks, {
    monitorEventLoopDelay: () =>
      Object.assign(perfHooks.createHistogram(), { enable: () => true, disable: () => true }),
  })
  // The statistics of the garbage collector are those of the real process.
  replace(perfHooks.PerformanceObserver.prototype, { observe: () => {} })
}
