import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { canonicalHost } from '../../../discovery/agent-listeners.ts'
import { NameLookup, type NameResolver } from '../../../discovery/health/probes/name-lookup.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isPrivateLoopback } from './rules.ts'

/** A poll waits this long for a new name. Afterwards the name counts as another machine's until the answer comes. */
const WAIT_MS = 1000
/** A name that leads to another machine is looked up again after this time. */
const AGAIN_MS = 60_000

interface Name {
  isOnLoopback: boolean
  askedAtMs: number
  /** Ends with the first answer, or when that is overdue. */
  readonly known: Promise<unknown>
}

/**
 * Finds the host names in labels that resolve to loopback on this host. Such a name counts as loopback for as long as a label has
 * it. The owner of a name can still answer Traefik differently than this agent, so the rule about the ports of agents does not rely on it.
 */
export class LoopbackNames {
  readonly #clock: Clock
  readonly #resolver: NameResolver
  readonly #names = new Map<string, Name>()
  #onLoopback: readonly string[] = []

  constructor({ clock, resolver }: { readonly clock: Clock; readonly resolver?: NameResolver }) {
    this.#clock = clock
    // Few at a time, because health checks need the same threads for their lookups.
    this.#resolver = resolver ?? new NameLookup({ lookupsMax: 2, slowMax: 1 })
  }

  /** Sorted. It is the same list until it changes. */
  get onLoopback(): readonly string[] {
    return this.#onLoopback
  }

  /** Forgets all other names, and resolves once those that are new have an answer, or after a second. It never rejects. */
  async lookUp(hosts: ReadonlySet<string>): Promise<void> {
    for (const host of this.#names.keys()) if (!hosts.has(host)) this.#names.delete(host)
    const nowMs = this.#clock.now()
    for (const host of hosts) {
      const name = this.#names.get(host)
      if (name === undefined) {
        const known = Promise.race([this.#ask(host), sleep(WAIT_MS, undefined, { ref: false })])
        this.#names.set(host, { isOnLoopback: false, askedAtMs: nowMs, known })
      } else if (!name.isOnLoopback && nowMs - name.askedAtMs >= AGAIN_MS) {
        name.askedAtMs = nowMs
        void this.#ask(host)
      }
    }
    await Promise.all(this.#names.values().map(({ known }) => known))
    this.#publish()
  }

  async #ask(host: string): Promise<void> {
    const found = await this.#resolver.addresses(host, AbortSignal.timeout(AGAIN_MS)).catch(() => [])
    const name = this.#names.get(host)
    if (name === undefined || !found.some(({ address }) => isPrivateLoopback(canonicalHost(address) ?? '')))
      return
    name.isOnLoopback = true
    this.#publish()
  }

  #publish(): void {
    const now = [...this.#names].flatMap(([host, { isOnLoopback }]) => (isOnLoopback ? host : [])).sort()
    if (!isDeepStrictEqual(now, this.#onLoopback)) this.#onLoopback = now
  }
}
