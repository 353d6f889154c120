import type { Contribution } from '../instance/contribution.ts'
import { problem, type TraefikProblem } from '../problem.ts'
import { isObject, type JsonObject, newObject } from '../syntax/json.ts'
import type { MergedObject, Shared } from './merge.ts'
import { type ComposeOptions, composeService } from './traffic-split.ts'

/** The services made from one load balancer of the labels. */
interface Balanced {
  /** By name. Besides the service itself there may be parts such as "web.canary". */
  readonly services: ReadonlyMap<string, JsonObject>
  readonly problems: readonly TraefikProblem[]
  /** One of its instances says `constellation.retries=false`. */
  readonly declinesRetries: boolean
  /** The instances that are left out because their node is silent. */
  readonly avoided: readonly Contribution[]
}

/** Most results kept for one load balancer, one for each node that a poller may name. */
const PLACES_MAX = 256

/**
 * Fills load balancers with their servers, and remembers the results for those that do not change. Valid for one set of
 * `RenderOptions`.
 */
export class Balancers {
  readonly #known = new WeakMap<MergedObject, Map<string, Balanced>>()

  /** The services for an object; null if it is no load balancer. */
  of(object: MergedObject, options: Omit<ComposeOptions, 'protocol'>): Balanced | null {
    const { shared, value } = object
    if (shared === null || !isObject(value.loadBalancer)) return null
    const place = placeOf(shared, options)
    const known = this.#known.get(object) ?? new Map<string, Balanced>()
    this.#known.set(object, known)
    const before = known.get(place)
    if (before !== undefined) return before
    if (known.size >= PLACES_MAX) known.clear()
    const made = balance(object, shared, value.loadBalancer, options)
    known.set(place, made)
    return made
  }
}

function balance(
  { section, name, value }: MergedObject,
  shared: Shared,
  balancer: JsonObject,
  options: Omit<ComposeOptions, 'protocol'>,
): Balanced {
  const protocol = section === 'tcp' || section === 'udp' ? section : 'http'
  const declinesRetries = shared.members.some(({ placement }) => placement.retries === false)
  const silent = declinesRetries ? new Set<string>() : options.silent
  const { services, remarks, avoided } = composeService(name, balancer, shared.copies, {
    ...options,
    silent,
    protocol,
  })
  // A second type besides the load balancer is an error, which is reported elsewhere.
  const { loadBalancer: _, ...others } = value
  const own = services.get(name)
  const complete =
    own === undefined ? services : new Map([...services, [name, Object.assign(newObject(), others, own)]])
  const problems = remarks.map(({ from, label, what }) => problem('unused', from.instance, label, what))
  return { services: complete, problems, declinesRetries, avoided }
}

/** The properties of the poller and the nodes that matter to these copies. */
function placeOf(
  { copies }: Shared,
  { local, priorities, zones, silent }: Omit<ComposeOptions, 'protocol'>,
): string {
  let [isLocal, isRanked] = [false, false]
  const quiet: string[] = []
  for (const { from } of copies) {
    if (silent.has(from.instance.node.record.name)) quiet.push(from.instance.node.record.name)
    isLocal ||= from.placement.localFirst === true
    isRanked ||= from.placement.tier === 'priority'
  }
  const zone = zones.get(local ?? '')
  const near =
    zone === undefined ? [] : copies.map(({ from }) => zones.get(from.instance.node.record.name) === zone)
  if (!isLocal && !isRanked && near.length === 0 && quiet.length === 0) return ''
  return JSON.stringify([isLocal ? (local ?? null) : null, [...priorities], quiet, near])
}
