import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from 'pino'
import {
  type ConsensusClient,
  type HeldLease,
  type KvEntry,
  type Leases,
  ROUTES_PREFIX,
  textToKey,
  whileHeld,
} from '../../../consensus/client.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import { type Remembered, readRemembered } from '../../../providers/traefik/view/remembered.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { byKey } from '../../../runtime/text.ts'
import type { Part } from '../../process/parts.ts'

interface RouteMemoryOptions {
  /** How long a service is remembered after its last instance is gone; 0 = not at all. */
  readonly graceMs: number
  /** How often the writer runs. Default 2 s. */
  readonly everyMs?: number
}

interface RouteMemoryCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  /**
   * The text to remember for each service with routes, by its name. It is the same map while nothing has changed, and null while
   * the catalog is incomplete.
   */
  readonly wanted: () => Promise<ReadonlyMap<string, string>> | null
  /** Whether the catalog has an instance of the service. */
  readonly isPresent: (service: string) => boolean
  readonly leases: Leases
  readonly clock: Pick<Clock, 'now'>
  readonly log: Logger
}

/** A step of the writer. `ttlMs`: the key expires after this time. */
type MemoryStep =
  | { readonly type: 'set'; readonly service: string; readonly text: string; readonly ttlMs?: number }
  | { readonly type: 'forget'; readonly service: string }

/** The TTL of a key, the index of the write that set it, and when this node first saw that write. */
interface Countdown {
  readonly ttlMs: number
  readonly modifyIndex: number
  readonly seenAtMs: number
}

/** The holder of this lease writes. */
const WRITER_LEASE = 'lb_leader'
const EVERY_MS = 2_000
const STEPS_MAX = 50
/** The time that is left is stored after each tenth of the grace period, but not more often than this. */
const COUNTDOWN_MS_MIN = 60_000
/** Services beyond this are not remembered. */
export const SERVICES_MAX = 4_096

/**
 * What to write. A service with routes is remembered as it is. One that lost its last instance gets a time to live. One that has
 * instances but wants no routes is forgotten.
 */
export function planMemory(
  remembered: ReadonlyMap<string, Remembered>,
  wanted: ReadonlyMap<string, string>,
  isPresent: (service: string) => boolean,
  graceMs: number,
): readonly MemoryStep[] {
  const steps: MemoryStep[] = []
  let room = SERVICES_MAX - remembered.size
  for (const [service, text] of graceMs === 0 ? [] : wanted) {
    const known = remembered.get(service)
    if (known?.text === text && !known.leaving) continue
    if (known === undefined && room-- <= 0) continue
    steps.push({ type: 'set', service, text })
  }
  for (const [service, { text, leaving }] of remembered) {
    if (graceMs > 0 && wanted.has(service)) continue
    if (graceMs === 0 || isPresent(service)) steps.push({ type: 'forget', service })
    else if (!leaving) steps.push({ type: 'set', service, text, ttlMs: graceMs })
  }
  return steps
}

/**
 * Remembers which services have routes, so that a router outlives the last instance of its service for a while. The memory is in
 * the store, so it is the same on every node, including those that restarted or joined since. One node writes; every node reads
 * its own copy of the state.
 */
export class RouteMemory {
  readonly #with: RouteMemoryCollaborators
  readonly #everyMs: number
  /** Each remembered service has one key, its name percent-encoded. */
  readonly #records: RecordMap<Remembered>
  /** By the name of each service that has lost its last instance. */
  readonly #countdowns = new Map<string, Countdown>()
  #graceMs: number
  #remembered: ReadonlyMap<string, Remembered> = new Map()
  #version = 0
  #steps = ''
  /** The input of the last round, if that had nothing to do. The same input needs no new round. */
  #done: { readonly texts: ReadonlyMap<string, string>; readonly version: number } | null = null
  readonly #writer: Part

  constructor({ graceMs, everyMs = EVERY_MS }: RouteMemoryOptions, collaborators: RouteMemoryCollaborators) {
    this.#graceMs = graceMs
    this.#everyMs = everyMs
    this.#with = collaborators
    this.#records = new RecordMap(
      { prefix: ROUTES_PREFIX, decode: (entry, name) => this.#decode(entry, decodeURIComponent(name)) },
      { ...collaborators, onChange: () => this.#take() },
    )
    const { leases, log } = collaborators
    this.#writer = whileHeld(leases, WRITER_LEASE, (lease, signal) => this.#write(lease, signal), { log })
  }

  configure({ graceMs }: Pick<RouteMemoryOptions, 'graceMs'>): void {
    this.#graceMs = graceMs
    this.#done = null
  }

  /** By service name. */
  get remembered(): ReadonlyMap<string, Remembered> {
    return this.#remembered
  }

  /** Changes whenever `remembered` does. */
  get version(): number {
    return this.#version
  }

  async start(): Promise<void> {
    await this.#records.start()
    await this.#writer.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.#records.stop(), this.#writer.stop()])
  }

  /** One round of the writer. It runs every `everyMs` while this node holds the lease. */
  async round({ holds }: Pick<HeldLease, 'holds'>, signal: AbortSignal): Promise<void> {
    const { wanted, isPresent, client, log } = this.#with
    const texts = await wanted()
    if (texts === null) {
      this.#steps = ''
      this.#done = null
      return
    }
    await this.#countDown({ holds }, signal)
    if (this.#done?.texts === texts && this.#done.version === this.#version) return
    const version = this.#version
    const steps = planMemory(this.#remembered, texts, isPresent, this.#graceMs).slice(0, STEPS_MAX)
    this.#done = steps.length === 0 ? { texts, version } : null
    // Only what two rounds in a row agree on is written, because services may still be changing.
    const text = JSON.stringify(steps)
    const settled = text === this.#steps
    this.#steps = text
    if (!settled) return
    try {
      for (const step of steps) {
        if (!holds()) return
        await client.propose(commandOf(step), { signal })
      }
    } catch (error) {
      log.debug({ err: error }, 'what Traefik is to remember could not be written; trying again')
    }
  }

  /**
   * Lowers the TTLs to the time that is left. The store gives each key its whole TTL again after an election or a stall of the
   * leader, so in a restless cluster a grace period would otherwise never end.
   */
  async #countDown({ holds }: Pick<HeldLease, 'holds'>, signal: AbortSignal): Promise<void> {
    const { client, clock, isPresent, log } = this.#with
    const everyMs = Math.max(COUNTDOWN_MS_MIN, this.#graceMs / 10)
    const nowMs = clock.now()
    const due = [...this.#countdowns].filter(
      ([service, { ttlMs, seenAtMs }]) => nowMs - seenAtMs >= Math.min(ttlMs, everyMs) && !isPresent(service),
    )
    try {
      for (const [service, { ttlMs, modifyIndex, seenAtMs }] of due.slice(0, STEPS_MAX)) {
        const text = this.#remembered.get(service)?.text
        if (text === undefined || !holds()) return
        const leftMs = Math.ceil(seenAtMs + ttlMs - clock.now())
        const step: MemoryStep =
          leftMs > 0 ? { type: 'set', service, text, ttlMs: leftMs } : { type: 'forget', service }
        // The comparison keeps a key that an operator has just deleted from coming back.
        await client.propose(commandOf(step, { cas: modifyIndex }), { signal })
      }
    } catch (error) {
      log.debug({ err: error }, 'what Traefik is to remember could not be written; trying again')
    }
  }

  async #write(lease: HeldLease, signal: AbortSignal): Promise<void> {
    this.#steps = ''
    this.#done = null
    while (!signal.aborted) {
      await delay(this.#everyMs, null, { signal, ref: false })
      await this.round(lease, signal)
    }
  }

  /** Sorted, so that every node renders the same bytes. */
  #take(): void {
    const sorted = [...this.#records.values].sort(byKey).slice(0, SERVICES_MAX)
    this.#remembered = new Map(sorted.map(([, service]) => [service.name, service]))
    for (const name of this.#countdowns.keys())
      if (!this.#remembered.get(name)?.leaving) this.#countdowns.delete(name)
    this.#version += 1
  }

  #decode({ value, ttl, modifyIndex }: KvEntry, name: string): Remembered | null {
    const text = Buffer.from(value).toString('utf8')
    const leaving = ttl !== undefined
    if (leaving && this.#countdowns.get(name)?.modifyIndex !== modifyIndex)
      this.#countdowns.set(name, { ttlMs: ttl.ms, modifyIndex, seenAtMs: this.#with.clock.now() })
    const before = this.#remembered.get(name)
    // An unchanged service keeps its object, because the renderer compares by identity.
    if (before?.text === text && before.leaving === leaving) return before
    const service = readRemembered(name, text)
    return service && { ...service, text, leaving }
  }
}

function commandOf(
  step: MemoryStep,
  condition: { readonly cas?: number } = {},
): Parameters<ConsensusClient['propose']>[0] {
  const key = textToKey(`${ROUTES_PREFIX}${encodeURIComponent(step.service)}`)
  if (step.type === 'forget') return { type: 'kv.delete', key, ...condition }
  const { ttlMs } = step
  const value = Buffer.from(step.text)
  return { type: 'kv.set', key, value, flags: 0n, ...condition, ...(ttlMs === undefined ? {} : { ttlMs }) }
}
