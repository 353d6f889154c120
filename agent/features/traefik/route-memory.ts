import type { Logger } from 'pino'
import { type ConsensusClient, type KvEntry, ROUTES_PREFIX, textToKey } from '../../../consensus/client.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import { type Remembered, readRemembered } from '../../../providers/traefik/remembered.ts'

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
   * the catalogue is incomplete.
   */
  readonly wanted: () => ReadonlyMap<string, string> | null
  /** Whether the catalogue has an instance of the service. */
  readonly isPresent: (service: string) => boolean
  /** True on the one node that writes. It is called again before each write. */
  readonly mayWrite: () => boolean
  readonly log: Logger
}

/** A step of the writer. `ttlMs`: the key expires after this time. */
type MemoryStep =
  | { readonly type: 'set'; readonly service: string; readonly text: string; readonly ttlMs?: number }
  | { readonly type: 'forget'; readonly service: string }

const EVERY_MS = 2_000
const STEPS_MAX = 50
/** Services beyond this are not remembered. */
const SERVICES_MAX = 4_096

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
  #graceMs: number
  #remembered: ReadonlyMap<string, Remembered> = new Map()
  #version = 0
  #steps = ''
  /** The input of the last round, if that had nothing to do. The same input needs no new round. */
  #done: { readonly texts: ReadonlyMap<string, string>; readonly version: number } | null = null
  #isRunning = false
  #timer: NodeJS.Timeout | null = null
  #work: Promise<void> = Promise.resolve()
  #stopped = new AbortController()

  constructor({ graceMs, everyMs = EVERY_MS }: RouteMemoryOptions, collaborators: RouteMemoryCollaborators) {
    this.#graceMs = graceMs
    this.#everyMs = everyMs
    this.#with = collaborators
    this.#records = new RecordMap(
      { prefix: ROUTES_PREFIX, decode: (entry, name) => this.#decode(entry, decodeURIComponent(name)) },
      { ...collaborators, onChange: () => this.#take() },
    )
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
    if (this.#isRunning) return
    this.#isRunning = true
    this.#stopped = new AbortController()
    await this.#records.start()
    this.#schedule()
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    this.#stopped.abort()
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    await Promise.all([this.#records.stop(), this.#work])
  }

  /** One round of the writer. After `start` it runs every `everyMs`. */
  async round(): Promise<void> {
    const { wanted, isPresent, mayWrite, client, log } = this.#with
    const texts = mayWrite() ? wanted() : null
    if (texts === null) {
      this.#steps = ''
      this.#done = null
      return
    }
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
        if (!mayWrite()) return
        await client.propose(commandOf(step), { signal: this.#stopped.signal })
      }
    } catch (error) {
      log.debug({ err: error }, 'what Traefik is to remember could not be written; trying again')
    }
  }

  #schedule(): void {
    this.#timer = setTimeout(() => {
      this.#work = this.round().then(() => {
        if (this.#isRunning) this.#schedule()
      })
    }, this.#everyMs)
    this.#timer.unref()
  }

  /** Sorted, so that every node renders the same bytes. */
  #take(): void {
    const sorted = [...this.#records.values].sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, SERVICES_MAX)
    this.#remembered = new Map(sorted.map(([, service]) => [service.name, service]))
    this.#version += 1
  }

  #decode({ value, ttl }: KvEntry, name: string): Remembered | null {
    const text = Buffer.from(value).toString('utf8')
    const leaving = ttl !== undefined
    const before = this.#remembered.get(name)
    // An unchanged service keeps its object, because the renderer compares by identity.
    if (before?.text === text && before.leaving === leaving) return before
    const service = readRemembered(name, text)
    return service && { ...service, text, leaving }
  }
}

function commandOf(step: MemoryStep): Parameters<ConsensusClient['propose']>[0] {
  const key = textToKey(`${ROUTES_PREFIX}${encodeURIComponent(step.service)}`)
  if (step.type === 'forget') return { type: 'kv.delete', key }
  const { ttlMs } = step
  const value = Buffer.from(step.text)
  return { type: 'kv.set', key, value, flags: 0n, ...(ttlMs === undefined ? {} : { ttlMs }) }
}
