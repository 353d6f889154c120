import type { LookupAddress } from 'node:dns'
import { lookup as systemLookup } from 'node:dns/promises'
import { isIP, type LookupFunction } from 'node:net'
import { systemClock, type Timers } from '../../../runtime/clock.ts'
import { HostsFile } from './hosts-file.ts'

/** Bounds of the lookups of names. */
export interface NameLookupOptions {
  /** Most concurrent lookups. Each blocks a thread of Node's pool, which gives them at most half of its threads. Default 6. */
  readonly lookupsMax?: number
  /** Most concurrent lookups of names whose last lookup was slow. Default 3. */
  readonly slowMax?: number
  /** A lookup that takes longer is slow, and the last good answer is used instead. Default 500. */
  readonly slowAfterMs?: number
  /** How old such an answer may be. Default 600,000. */
  readonly staleMaxMs?: number
  /** Most names whose answer is kept. Default 1,024. */
  readonly namesMax?: number
}

/** Each defaults to the machine's own. */
interface NameLookupCollaborators {
  readonly timers?: Timers
  readonly hosts?: Pick<HostsFile, 'find'>
  /** Asks the system for all addresses of a name. It cannot be cancelled. */
  readonly resolve?: (name: string) => Promise<readonly LookupAddress[]>
}

/** Turns names into addresses for probes. */
export interface NameResolver {
  /** Returns all addresses of a host, at least one. @throws the reason of the signal, or the error of the system */
  addresses(host: string, signal: AbortSignal): Promise<readonly LookupAddress[]>
}

/** The state of a name that needs a name server. */
interface Name {
  readonly text: string
  waiters: number
  /** The waiting or running lookup, shared by everybody who asks for the name meanwhile. */
  pending: { readonly promise: Promise<readonly LookupAddress[]>; readonly begin: () => void } | null
  slow: boolean
  answer: readonly LookupAddress[] | null
  answeredAtMs: number
}

/**
 * Resolves names so that a silent name server for one name does not delay the others. IP addresses and names in the hosts file
 * need no lookup. For other names the system is asked, with one lookup at a time per name and a limit for names that were slow.
 * If an answer is slow or the servers fail, the last good answer is used for a while. "No such name" counts at once.
 */
export class NameLookup implements NameResolver {
  readonly #lookupsMax: number
  readonly #slowMax: number
  readonly #slowAfterMs: number
  readonly #staleMaxMs: number
  readonly #namesMax: number
  readonly #timers: Timers
  readonly #hosts: Pick<HostsFile, 'find'>
  readonly #resolve: (name: string) => Promise<readonly LookupAddress[]>
  readonly #names = new Map<string, Name>()
  readonly #waiting = new Set<Name>()
  #running = 0
  #runningSlow = 0

  constructor(options: NameLookupOptions = {}, collaborators: NameLookupCollaborators = {}) {
    this.#lookupsMax = options.lookupsMax ?? 6
    this.#slowMax = options.slowMax ?? 3
    this.#slowAfterMs = options.slowAfterMs ?? 500
    this.#staleMaxMs = options.staleMaxMs ?? 600_000
    this.#namesMax = options.namesMax ?? 1_024
    this.#timers = collaborators.timers ?? systemClock
    this.#hosts = collaborators.hosts ?? new HostsFile()
    this.#resolve = collaborators.resolve ?? ((name) => systemLookup(name, { all: true }))
  }

  async addresses(host: string, signal: AbortSignal): Promise<readonly LookupAddress[]> {
    signal.throwIfAborted()
    const family = isIP(host)
    if (family !== 0) return [{ address: host, family }]
    return this.#hosts.find(host) ?? this.#wait(this.#name(host), signal)
  }

  async #wait(name: Name, signal: AbortSignal): Promise<readonly LookupAddress[]> {
    const { promise, resolve, reject } = Promise.withResolvers<readonly LookupAddress[]>()
    const standIn = () => {
      const answer = this.#staleAnswer(name)
      if (answer !== null) resolve(answer)
    }
    const onAbort = () => reject(signal.reason)
    const timer = this.#timers.after(this.#slowAfterMs, standIn)
    signal.addEventListener('abort', onAbort, { once: true })
    name.waiters += 1
    this.#lookup(name).then(resolve, (error: unknown) => {
      if (isServerFailure(error)) standIn()
      reject(error)
    })
    try {
      return await promise
    } finally {
      timer.cancel()
      signal.removeEventListener('abort', onAbort)
      name.waiters -= 1
      // Everybody who waited for it has given up, so do not start it.
      if (name.waiters === 0 && this.#waiting.delete(name)) name.pending = null
    }
  }

  #staleAnswer(name: Name): readonly LookupAddress[] | null {
    return this.#timers.now() - name.answeredAtMs <= this.#staleMaxMs ? name.answer : null
  }

  #lookup(name: Name): Promise<readonly LookupAddress[]> {
    if (name.pending !== null) return name.pending.promise
    const { promise, resolve } = Promise.withResolvers<readonly LookupAddress[]>()
    name.pending = { promise, begin: () => resolve(this.#run(name)) }
    this.#waiting.add(name)
    this.#drain()
    return promise
  }

  #drain(): void {
    for (const name of this.#waiting) {
      if (this.#running >= this.#lookupsMax) return
      if (name.slow && this.#runningSlow >= this.#slowMax) continue
      this.#waiting.delete(name)
      name.pending?.begin()
    }
  }

  async #run(name: Name): Promise<readonly LookupAddress[]> {
    const startedAtMs = this.#timers.now()
    const { slow } = name
    this.#running += 1
    if (slow) this.#runningSlow += 1
    try {
      const answer = await this.#resolve(name.text)
      name.answer = answer
      name.answeredAtMs = this.#timers.now()
      return answer
    } catch (error) {
      if (!isServerFailure(error)) name.answer = null
      throw error
    } finally {
      this.#running -= 1
      if (slow) this.#runningSlow -= 1
      name.slow = this.#timers.now() - startedAtMs > this.#slowAfterMs
      name.pending = null
      this.#drain()
    }
  }

  /** The entry of a name. If there are too many, the least recently used ones are dropped. */
  #name(text: string): Name {
    const known = this.#names.get(text)
    const name = known ?? {
      text,
      waiters: 0,
      pending: null,
      slow: false,
      answer: null,
      answeredAtMs: Number.NEGATIVE_INFINITY,
    }
    this.#names.delete(text)
    this.#names.set(text, name)
    for (const [other, { pending, waiters }] of this.#names) {
      if (this.#names.size <= this.#namesMax) break
      if (other !== text && pending === null && waiters === 0) this.#names.delete(other)
    }
    return name
  }
}

/** Whether the name servers gave no usable answer. That says nothing about the name. */
function isServerFailure(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'EAI_AGAIN'
}

/** Adapts `names` to the `lookup` option of Node's sockets. */
export function socketLookup(names: NameResolver, signal: AbortSignal): LookupFunction {
  return (host, options, callback) => {
    names.addresses(host, signal).then(
      (addresses) => {
        if (options.all) return callback(null, [...addresses])
        const [first] = addresses
        callback(null, first?.address ?? '', first?.family)
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    )
  }
}
