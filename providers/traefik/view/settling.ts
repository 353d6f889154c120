import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import type { DocumentObject, Objects } from '../parts/objects.ts'
import { isObject, type JsonObject, objectAt } from '../syntax/json.ts'

/**
 * Lets a change through at once if the last one was some time ago, and otherwise collects changes until then. A change that is
 * undone within that time is never served, and a burst costs Traefik two reloads. A change that removes a server does not
 * wait, because that server is dead.
 */
export class Settling<D extends { readonly etag: string }> {
  readonly #takesServerAway: (before: D, after: D) => boolean
  #served: D | null = null
  /** When the last change passed. It is in the future while a burst has used up time in advance. */
  #changedAt = Number.NEGATIVE_INFINITY

  constructor(takesServerAway: (before: D, after: D) => boolean) {
    this.#takesServerAway = takesServerAway
  }

  get served(): D | null {
    return this.#served
  }

  /**
   * The document to serve, given the latest one.
   * @param burst how many changes may pass without a wait; one more may for each `settleMs` without a change
   */
  take(next: D, settleMs: number, now: number, burst = 1): D {
    const served = this.#served
    if (served === null || next.etag === served.etag) {
      this.#served = next
      return next
    }
    const dueAt = this.#changedAt + settleMs
    const isDue = now >= dueAt - (burst - 1) * settleMs
    if (!isDue && !this.#takesServerAway(served, next)) return served
    this.#served = next
    this.#changedAt = Math.max(now, isDue ? dueAt : this.#changedAt)
    return next
  }
}

/** True if a load balancer of `before` has a server that it lacks in `after`. Objects that both share are not compared. */
export function takesServerAway(before: Objects, after: Objects): boolean {
  return before.entries().some(([path, had]) => {
    if (!path.endsWith('.services')) return false
    return (after.get(path) ?? new ImmutableMap<DocumentObject>()).changesSince(had).some(([, now, old]) => {
      const kept = new Set(addressesOf(now?.value))
      return addressesOf(old?.value).some((address) => !kept.has(address))
    })
  })
}

function addressesOf(service: JsonObject | undefined): readonly unknown[] {
  const servers = objectAt(service, 'loadBalancer').servers
  return Array.isArray(servers) ? servers.filter(isObject).map(({ url, address }) => url ?? address) : []
}
