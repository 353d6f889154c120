import { compareText } from '../../../runtime/text.ts'
import type { TrafficPlacement } from '../instance/placement.ts'
import type { Protocol } from '../instance/servers.ts'
import { isObject, type Json, type JsonObject, newObject } from '../syntax/json.ts'
import { isOlder } from '../syntax/schema-node.ts'
import type { ContributedServer } from './merge.ts'

/** How the copies of one load balancer become services. */
export interface ComposeOptions {
  readonly protocol: Protocol
  /** The Traefik that reads the document, such as "3.4". */
  readonly release: string
  /** Name of the poller's node; undefined if it did not say. */
  readonly local?: string | undefined
  /** `node.priority` by name of the node; the default is 100. */
  readonly priorities: ReadonlyMap<string, number>
  /** `node.meta.zone` by name of the node. */
  readonly zones: ReadonlyMap<string, string>
  /** Names of nodes that do not answer and have not failed yet. */
  readonly silent: ReadonlySet<string>
}

/** Services by name, and remarks on labels that have no effect. */
interface Composed {
  readonly services: ReadonlyMap<string, JsonObject>
  /** Sentences about a label of `from`. */
  readonly remarks: readonly {
    readonly from: ContributedServer['from']
    readonly label: string
    readonly what: string
  }[]
  /** The instances that are left out because their node is silent. */
  readonly avoided: readonly ContributedServer['from'][]
}

/** Priority of a node without a priority of its own. */
export const DEFAULT_PRIORITY = 100
const LOCAL_TIER = -1

/**
 * Makes the service `name` for these copies. Without `constellation.*` labels it is one load balancer. With them it is a
 * tree. First the mirrors are set apart from the rest. The rest is split into canaries and stable copies. Each of these has
 * tiers, of which the lowest one with a copy gets all traffic. Within a tier, copies share the traffic by weight. Each part
 * is a service of its own, `name.part`, a name that no label can give.
 * @param balancer the load balancer as labels describe it, without servers
 */
export function composeService(
  name: string,
  balancer: JsonObject,
  copies: readonly ContributedServer[],
  options: ComposeOptions,
): Composed {
  const composer = new Composer(balancer, copies, options)
  composer.service(name)
  return { services: composer.services, remarks: composer.remarks, avoided: composer.avoided }
}

type Key = keyof TrafficPlacement

class Composer {
  readonly services = new Map<string, JsonObject>()
  readonly remarks: { from: ContributedServer['from']; label: string; what: string }[] = []
  readonly avoided: ContributedServer['from'][] = []
  readonly #balancer: JsonObject
  readonly #copies: readonly ContributedServer[]
  readonly #options: ComposeOptions

  constructor(balancer: JsonObject, copies: readonly ContributedServer[], options: ComposeOptions) {
    this.#balancer = balancer
    this.#copies = copies
    this.#options = options
  }

  service(name: string): void {
    const { protocol } = this.#options
    const mirrors = groups(this.#copies, ({ mirror }) => mirror)
    const live = this.#copies.filter(({ from }) => from.placement.mirror === undefined)
    const percents = [...mirrors.keys()].filter((percent) => percent > 0).sort((a, b) => a - b)
    if (protocol !== 'http') {
      for (const { from } of [...mirrors.values()].flat()) {
        this.#remark(from, 'mirror', `has no meaning for ${protocol}: this copy gets nothing`)
      }
    }
    if (percents.length === 0 || protocol !== 'http') {
      this.#split(name, live)
      return
    }
    this.#split(`${name}.live`, live)
    const list = percents.map((percent) => {
      const part = `${name}.mirror-${percent}`
      this.#balance(part, mirrors.get(percent) ?? [])
      return object({ name: part, percent })
    })
    this.services.set(name, object({ mirroring: object({ service: `${name}.live`, mirrors: list }) }))
  }

  /** Stable copies and canaries. */
  #split(name: string, copies: readonly ContributedServer[]): void {
    const stable = copies.filter(({ from }) => from.placement.canary === undefined)
    const canaries = copies.filter(({ from }) => (from.placement.canary ?? 0) > 0)
    const share = this.#agreed(canaries, 'canary') ?? 0
    const whole = canaries.length === 0 ? stable : stable.length === 0 || share === 100 ? canaries : null
    if (whole !== null) {
      this.#tiers(name, whole)
      return
    }
    this.#tiers(`${name}.stable`, stable)
    this.#tiers(`${name}.canary`, canaries)
    const children = [
      { name: `${name}.stable`, weight: 100 - share },
      { name: `${name}.canary`, weight: share },
    ]
    this.#weighted(name, children)
  }

  #tiers(name: string, copies: readonly ContributedServer[]): void {
    const { local, priorities } = this.#options
    const localFirst = local !== undefined && copies.some(({ from }) => from.placement.localFirst === true)
    const tiers = groups(copies, ({ tier }, node) => {
      if (localFirst && node === local) return LOCAL_TIER
      const byPriority = tier === 'priority' || (localFirst && tier === undefined)
      return byPriority ? (priorities.get(node) ?? DEFAULT_PRIORITY) : ((tier as number | undefined) ?? 0)
    })
    const ordered = [...tiers].sort(([a], [b]) => a - b).flatMap(([, list]) => this.#byZone(list))
    const [first = [], ...rest] = ordered
    const errors = this.#failoverErrors(copies)
    const watched = isObject(this.#balancer.healthCheck)
    if (rest.length === 0 || this.#options.protocol !== 'http' || (errors === undefined && !watched)) {
      this.#balance(name, first)
      return
    }
    const parts = ordered.map((_, at) => `${name}.tier-${at}`)
    ordered.forEach((list, at) => {
      this.#balance(parts[at] ?? name, list)
    })
    // Traefik allows one fallback per service, so further tiers are nested below it, as `name.after-0` and so on.
    parts.slice(0, -1).forEach((service, at) => {
      const last = at === parts.length - 2
      const fallback = last ? (parts[at + 1] ?? name) : `${name}.after-${at}`
      const failover = object({ service, fallback })
      if (watched) failover.healthCheck = newObject()
      if (errors !== undefined) failover.errors = object({ status: errors })
      this.services.set(at === 0 ? name : `${name}.after-${at - 1}`, object({ failover }))
    })
  }

  /** Splits a tier into the copies in the zone of the poller and the others, if one of the former answers. */
  #byZone(tier: readonly ContributedServer[]): readonly (readonly ContributedServer[])[] {
    const { local = '', zones, silent } = this.#options
    const zone = zones.get(local)
    if (zone === undefined || !this.#mayPreferZone()) return [tier]
    const nodeOf = ({ from }: ContributedServer): string => from.instance.node.record.name
    const { near = [], far = [] } = Object.groupBy(tier, (copy) =>
      zones.get(nodeOf(copy)) === zone ? 'near' : 'far',
    )
    return far.length === 0 || near.every((copy) => silent.has(nodeOf(copy))) ? [tier] : [near, far]
  }

  /** Whether a preference for the own zone leaves intact what the labels ask for. */
  #mayPreferZone(): boolean {
    const { sticky, strategy, healthCheck, passiveHealthCheck } = this.#balancer
    // A visitor must get the same copy through the Traefik of every zone.
    if (sticky !== undefined || strategy === 'hrw') return false
    // Only Traefik knows the results of its checks, and only an active HTTP check can make it fail over to another service.
    if (passiveHealthCheck !== undefined || (healthCheck !== undefined && this.#options.protocol !== 'http'))
      return false
    return this.#copies.every(
      ({
        from: {
          placement: { zoneFirst, weight, failover },
        },
      }) => zoneFirst !== false && weight === undefined && failover === undefined,
    )
  }

  /** One load balancer; where the protocol has no weights of servers, one for each weight. */
  #balance(name: string, copies: readonly ContributedServer[]): void {
    const weights = groups(copies, ({ weight }) => weight)
    const lightened = this.#answering(copies.filter(({ from }) => (from.placement.weight ?? 1) > 0))
    if (this.#options.protocol === 'http' || weights.size === 0) {
      const servers = lightened.map(({ server, from }) =>
        weights.size === 0
          ? server
          : Object.assign(newObject(), server, { weight: from.placement.weight ?? 1 }),
      )
      if (weights.size > 0 && this.#balancer.strategy === 'p2c') {
        for (const { from } of copies) this.#remark(from, 'weight', 'has no effect with the strategy p2c')
      }
      this.services.set(name, this.#loadBalancer(servers))
      return
    }
    const parts = groups(lightened, ({ weight }) => weight ?? 1)
    const children = [...parts]
      .sort(([a], [b]) => a - b)
      .map(([weight, list]) => {
        const part = `${name}.weight-${weight}`
        this.services.set(part, this.#loadBalancer(list.map(({ server }) => server)))
        return { name: part, weight: weight * list.length }
      })
    if (children.length === 0) this.services.set(name, this.#loadBalancer([]))
    else this.#weighted(name, children)
  }

  /**
   * Leaves out the copies on silent nodes, unless none would remain. The copies are those of one tier, so silence never wakes a
   * standby, which could be a second writer, and never raises the share of a canary.
   */
  #answering(copies: readonly ContributedServer[]): readonly ContributedServer[] {
    const isSilent = ({ from }: ContributedServer) => this.#options.silent.has(from.instance.node.record.name)
    if (copies.every(isSilent)) return copies
    for (const { from } of copies.filter(isSilent)) this.avoided.push(from)
    return copies.filter((copy) => !isSilent(copy))
  }

  #loadBalancer(servers: readonly JsonObject[]): JsonObject {
    return object({ loadBalancer: Object.assign(newObject(), this.#balancer, { servers }) })
  }

  #weighted(name: string, children: readonly { readonly name: string; readonly weight: number }[]): void {
    const weighted = object({ services: children.map((child) => object(child)) })
    const { protocol, release } = this.#options
    const { healthCheck, sticky } = this.#balancer
    // With a health check, the share of a part without a healthy server goes to the others. TCP has it since 3.6.
    const may = protocol === 'http' || (protocol === 'tcp' && !isOlder(release, '3.6'))
    if (healthCheck !== undefined && may) weighted.healthCheck = newObject()
    if (isObject(sticky) && isObject(sticky.cookie))
      weighted.sticky = object({ cookie: ownCookie(sticky.cookie) })
    this.services.set(name, object({ weighted }))
  }

  #failoverErrors(copies: readonly ContributedServer[]): readonly string[] | undefined {
    const asked = copies.find(({ from }) => from.placement.failover !== undefined)
    if (asked === undefined) return undefined
    if (!isOlder(this.#options.release, '3.7')) return asked.from.placement.failover
    this.#remark(
      asked.from,
      'failover',
      `needs Traefik 3.7, configured is ${this.#options.release}. It is left out.`,
    )
    return undefined
  }

  /** The value of the first copy, which counts for all. Copies with another value get a remark. */
  #agreed(copies: readonly ContributedServer[], key: 'canary'): number | undefined {
    const [first] = copies.toSorted(
      ({ from: a }, { from: b }) =>
        compareText(a.instance.node.record.name, b.instance.node.record.name) ||
        compareText(a.instance.service.id, b.instance.service.id),
    )
    const agreed = first?.from.placement[key]
    for (const { from } of copies) {
      if (from.placement[key] === agreed) continue
      this.#remark(
        from,
        key,
        `differs from that of ${JSON.stringify(first?.from.instance.node.record.name)}, ${agreed}, which counts for all`,
      )
    }
    return agreed
  }

  #remark(from: ContributedServer['from'], key: Key, what: string): void {
    const label = `constellation.${key === 'localFirst' ? 'local-first' : key}`
    if (this.remarks.some((each) => each.from === from && each.label === label)) return
    this.remarks.push({ from, label, what })
  }
}

/** Groups copies by a number. Leaves out those without one. */
function groups(
  copies: readonly ContributedServer[],
  by: (placement: TrafficPlacement, node: string) => number | undefined,
): Map<number, readonly ContributedServer[]> {
  const result = new Map<number, ContributedServer[]>()
  for (const copy of copies) {
    const number = by(copy.from.placement, copy.from.instance.node.record.name)
    if (number === undefined) continue
    const list = result.get(number)
    if (list === undefined) result.set(number, [copy])
    else list.push(copy)
  }
  return result
}

/** A cookie for the choice of the part, which must differ from the one for the choice of the server. */
function ownCookie(cookie: JsonObject): JsonObject {
  const { name, ...rest } = cookie
  return Object.assign(newObject(), rest, name === undefined ? {} : { name: `${name}_part` })
}

function object(members: Readonly<Record<string, Json>>): JsonObject {
  return Object.assign(newObject(), members)
}
