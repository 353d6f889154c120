import type { HostPort } from '../../../discovery/host-port.ts'
import { askEach } from '../../../discovery/mesh/reports.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Handshake, HandshakeProbe } from './handshake.ts'
import { type HandshakeTarget, type HandshakeVerdict, serverName, verdictOf } from './targets.ts'

const entryPointModule = onFirstUse<typeof import('./entry-point.ts')>(import.meta, './entry-point.ts')

/** Traefik may take 2 s to apply a document that it has fetched, and longer on a busy host. */
export const APPLY_MS = 5000
/** A name that has a result is asked for again no sooner than this. */
export const FRESH_MS = 15_000
/** After a search that has found no Traefik. */
export const SEARCH_MS = 10_000
export const HANDSHAKES_MAX = 64
const CONCURRENCY = 4

/** What Traefik has shown for a name. */
export interface ServedObservation {
  readonly target: HandshakeTarget
  readonly handshake: Handshake
  readonly verdict: HandshakeVerdict
}

interface Entry {
  readonly handshake: Handshake
  /** Monotonic, as are all times here. Minus infinity makes the entry due. */
  at: number
  /** The fingerprints that were right at that time. */
  readonly expected: string
  /** `doubted`: wrong, but Traefik may not have had the time to get it right. */
  readonly state: 'right' | 'doubted' | 'wrong' | 'failed'
  readonly doubtedAt: number
  /** When Traefik was first known to have fetched a document since `doubtedAt`. */
  fetchedAt: number | null
}

interface WatchCollaborators {
  readonly shake: HandshakeProbe
  /** Where the Traefik of this host may listen. */
  readonly places: () => readonly HostPort[]
  /** Milliseconds since it last got a document; infinite if it never did. */
  readonly fetchedAgoMs: () => number
  readonly clock: Clock
}

/**
 * Follows which certificates the Traefik of this host shows. A look asks for the names whose certificates have changed. At rest it
 * asks for one right and one wrong name in turn, so its cost does not grow with their number. If such a name has changed sides,
 * Traefik has probably restarted, and all on that side are asked for again.
 */
export class ServedWatch {
  readonly #with: WatchCollaborators
  readonly #entries = new Map<string, Entry>()
  #targets: readonly HandshakeTarget[] = []
  #place: HostPort | null = null
  /** When the last search failed. */
  #searchedAt = Number.NEGATIVE_INFINITY

  constructor(collaborators: WatchCollaborators) {
    this.#with = collaborators
  }

  /** Where Traefik answers; null if it was not found. */
  get place(): HostPort | null {
    return this.#place
  }

  /** Whether the last search has found no Traefik. */
  get isLost(): boolean {
    return this.#place === null && this.#searchedAt > Number.NEGATIVE_INFINITY
  }

  /** The names with a result that is certain: the right certificate, or another one although Traefik has had its time. */
  observations(): readonly ServedObservation[] {
    const nowMs = this.#with.clock.wall()
    return this.#targets.flatMap((target) => {
      const entry = this.#entries.get(target.name)
      if (entry === undefined) return []
      const verdict = verdictOf(entry.handshake, target.certificates, nowMs)
      return verdict === 'cluster' || entry.state === 'wrong'
        ? { target, handshake: entry.handshake, verdict }
        : []
    })
  }

  /** Makes up to {@link HANDSHAKES_MAX} handshakes, and a few more while it searches for Traefik. Call it every few seconds. */
  async look(targets: readonly HandshakeTarget[], signal: AbortSignal): Promise<void> {
    const { shake, places, clock } = this.#with
    if (targets !== this.#targets) this.#follow(targets)
    if (targets.length === 0) {
      this.#place = null
      this.#searchedAt = Number.NEGATIVE_INFINITY
      return
    }
    if (this.#place === null && clock.now() - this.#searchedAt >= SEARCH_MS) {
      this.#place = await entryPointModule().findEntryPoint(places(), targets, { shake, signal })
      this.#searchedAt = this.#place === null ? clock.now() : Number.NEGATIVE_INFINITY
      if (this.#place === null) this.#entries.clear()
    }
    const place = this.#place
    if (place === null) return
    const { answers } = await askEach(this.#due(), CONCURRENCY, ({ name }) =>
      // One that does not answer would cost a timeout for each name.
      this.#place === null ? Promise.reject(new Error('gone')) : this.#shake(place, name, signal),
    )
    const left = new Set([...answers].map(([target, handshake]) => this.#note(target, handshake)))
    const asked = new Set([...answers.keys()].map(({ name }) => name))
    for (const [name, entry] of this.#entries)
      if (left.has(entry.state) && !asked.has(name)) entry.at = Number.NEGATIVE_INFINITY
  }

  async #shake(place: HostPort, name: string, signal: AbortSignal): Promise<Handshake> {
    const handshake = await this.#with.shake(place, serverName(name), signal)
    // TLS options may refuse us for one name, for example without a client certificate. That is an answer.
    if (handshake.kind === 'failed' && !handshake.why.startsWith('ERR_SSL')) this.#place = null
    return handshake
  }

  #follow(targets: readonly HandshakeTarget[]): void {
    this.#targets = targets
    const names = new Set(targets.map(({ name }) => name))
    for (const name of this.#entries.keys()) if (!names.has(name)) this.#entries.delete(name)
  }

  #due(): readonly HandshakeTarget[] {
    const now = this.#with.clock.now()
    const fetchedAt = now - this.#with.fetchedAgoMs()
    const due: HandshakeTarget[] = []
    const oldest = new Map<Entry['state'], { target: HandshakeTarget; at: number }>()
    for (const target of this.#targets) {
      const entry = this.#entries.get(target.name)
      if (entry?.state === 'doubted' && fetchedAt > entry.doubtedAt) entry.fetchedAt ??= fetchedAt
      const isNew = entry?.expected !== expectedOf(target) || entry.at === Number.NEGATIVE_INFINITY
      if (isNew || hasHadTime(entry, now)) due.push(target)
      else if (entry.at <= (oldest.get(entry.state)?.at ?? now - FRESH_MS))
        oldest.set(entry.state, { target, at: entry.at })
    }
    return [...due, ...[...oldest.values()].map(({ target }) => target)].slice(0, HANDSHAKES_MAX)
  }

  /** Answers the state that the name has left without a change of its certificates; else null. */
  #note(target: HandshakeTarget, handshake: Handshake): Entry['state'] | null {
    const { clock } = this.#with
    const at = clock.now()
    const expected = expectedOf(target)
    const before = this.#entries.get(target.name)
    const verdict = verdictOf(handshake, target.certificates, clock.wall())
    const isSame = before?.expected === expected
    const isSure = before?.state === 'wrong' || (isSame && hasHadTime(before, at))
    const wrong = isSure ? 'wrong' : 'doubted'
    const state = verdict === 'cluster' ? 'right' : verdict === 'failed' ? 'failed' : wrong
    const { doubtedAt, fetchedAt } =
      isSame && before.state === 'doubted' ? before : { doubtedAt: at, fetchedAt: null }
    this.#entries.set(target.name, { handshake, at, expected, state, doubtedAt, fetchedAt })
    const wasSettled = isSame && before.state !== 'doubted' && before.at > Number.NEGATIVE_INFINITY
    return wasSettled && before.state !== state ? before.state : null
  }
}

function expectedOf({ certificates }: HandshakeTarget): string {
  return certificates.map(({ fingerprint }) => fingerprint).join()
}

function hasHadTime({ state, fetchedAt }: Entry, now: number): boolean {
  return state === 'doubted' && fetchedAt !== null && now - fetchedAt >= APPLY_MS
}
