import { isObject, type JsonObject } from './syntax/json.ts'

/** A document with its intermediate results. */
interface Settleable {
  readonly body: string
  readonly document: JsonObject
}

/**
 * Lets a change through at once if the last one was some time ago, and otherwise collects changes until then. A change that is
 * undone within that time is never served, and a burst costs Traefik two reloads. A change that removes a server does not
 * wait, because that server is dead.
 */
export class Settling<D extends Settleable> {
  #served: D | null = null
  /** When the last change passed. It is in the future while a burst has used up time in advance. */
  #changedAt = Number.NEGATIVE_INFINITY

  get served(): D | null {
    return this.#served
  }

  /**
   * The document to serve, given the latest one.
   * @param burst how many changes may pass without a wait; one more may for each `settleMs` without a change
   */
  take(next: D, settleMs: number, now: number, burst = 1): D {
    const served = this.#served
    if (served === null || next.body === served.body) {
      this.#served = next
      return next
    }
    const dueAt = this.#changedAt + settleMs
    const isDue = now >= dueAt - (burst - 1) * settleMs
    if (!isDue && !takesServerAway(served.document, next.document)) return served
    this.#served = next
    this.#changedAt = Math.max(now, isDue ? dueAt : this.#changedAt)
    return next
  }
}

/** True if a load balancer of `before` has a server that it lacks in `after`. Objects that both share are not compared. */
export function takesServerAway(before: JsonObject, after: JsonObject): boolean {
  return Object.keys(before).some((protocol) => {
    const [had, has] = [before, after].map((document) => member(member(document, protocol), 'services'))
    if (had === has) return false
    return Object.keys(had ?? {}).some((name) => {
      const [old, now] = [member(had, name), member(has, name)]
      if (old === now) return false
      const kept = new Set(addressesOf(now))
      return addressesOf(old).some((address) => !kept.has(address))
    })
  })
}

function member(object: JsonObject | undefined, key: string): JsonObject | undefined {
  const value = object?.[key]
  return isObject(value) ? value : undefined
}

function addressesOf(service: JsonObject | undefined): readonly unknown[] {
  const servers = member(service, 'loadBalancer')?.servers
  return Array.isArray(servers) ? servers.filter(isObject).map(({ url, address }) => url ?? address) : []
}
