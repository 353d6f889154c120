import type { Member } from '../../../discovery/membership/types.ts'
import { ReportCache } from '../../../discovery/mesh/report-cache.ts'
import type { HttpContext } from '../../http/collaborators.ts'
import { BEAT_MS, type IdleContainer } from '../model.ts'

const REPORT = 'page'
const STALE_MS = 10_000
export const CONTAINERS_MAX = 200

/** What a node knows and gossip does not carry. */
interface Account {
  /** Ids of the members that it does not hear. */
  readonly misses: readonly string[]
  readonly containers: readonly IdleContainer[]
  /** Time since it last gave routes to a Traefik. A duration stays right when the clocks differ. */
  readonly polledAgoMs: number | null
  /** The entity tag of its latest document, if a Traefik has that. An older release leaves it out. */
  readonly fetchedEtag?: string | null
}

interface Heard extends Account {
  /** Unix milliseconds. */
  readonly heardAt: number
}

/** Asks the living nodes for their own accounts, while a page is open. */
export class Witnesses {
  readonly #context: HttpContext
  readonly #cache = new ReportCache<Member, Heard>({
    ask: ({ id }) => this.#ask(id),
    now: () => performance.now(),
  })

  constructor(context: HttpContext) {
    this.#context = context
    context.reports.offer(REPORT, () => ownAccount(context))
  }

  /** The last account of a node; null if it gave none, as a node of an older release does. */
  of(id: string): Heard | null {
    if (id === this.#context.membership.local().id)
      return { ...ownAccount(this.#context), heardAt: Date.now() }
    return this.#cache.get(id)
  }

  /** Asks those whose account may be outdated, and calls `onAnswer` for each. */
  refresh(onAnswer: () => void): void {
    const { membership, catalog, features } = this.#context
    const etag = features.views.traefik?.current().etag
    const isBehind = (heard: Heard | null | undefined): boolean =>
      heard?.polledAgoMs != null &&
      heard.polledAgoMs < STALE_MS &&
      heard.fetchedEtag !== undefined &&
      heard.fetchedEtag !== etag
    const ours = missedIds(this.#context).join()
    const others = membership
      .members()
      .filter(({ id, status }) => status === 'alive' && id !== membership.local().id)
    void this.#cache.refresh(others, onAnswer, ({ name }, heard) => ({
      version: `${ours} ${catalog.node(name)?.modifyIndex} ${catalog.node(name)?.record.version.sequence}`,
      // Most disagreements end within a moment.
      ageMsMax: (heard?.misses.join() ?? ours) === ours && !isBehind(heard) ? STALE_MS : BEAT_MS / 2,
    }))
  }

  async #ask(id: string): Promise<Heard | null> {
    const answer = await this.#context.reports.ask(id, REPORT, null, { timeoutMs: BEAT_MS }).catch(() => null)
    const { misses, containers, polledAgoMs, fetchedEtag } = Object(answer)
    if (!Array.isArray(misses) || !Array.isArray(containers)) return null
    return { misses, containers, polledAgoMs: polledAgoMs ?? null, fetchedEtag, heardAt: Date.now() }
  }
}

function ownAccount(context: HttpContext): Account {
  const fetch = context.features.views.traefik?.lastFetch()
  const idle = context.features.views.docker?.().containers.filter(({ instance }) => instance === null) ?? []
  return {
    misses: missedIds(context),
    containers: idle
      .slice(0, CONTAINERS_MAX)
      .map(({ name, state, reason }) => ({ name, state, why: reason })),
    polledAgoMs: fetch?.agoMs ?? null,
    fetchedEtag: fetch?.etag ?? null,
  }
}

function missedIds({ membership, consensus, config }: HttpContext): readonly string[] {
  const members = membership.members().filter(({ id }) => id !== membership.local().id)
  const { peers, role } = consensus.status()
  // A member stays alive while others reach it. Where all are connected to all, a missing connection shows the broken path.
  const dialsAll = role !== 'client' && members.length <= config.mesh.connectionsMax
  const apart = new Set(peers.filter(({ connected }) => dialsAll && !connected).map(({ id }) => id))
  return members
    .filter(({ id, status }) => (status === 'alive' ? apart.has(id) : status !== 'left'))
    .map(({ id }) => id)
    .sort()
}
