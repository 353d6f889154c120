import type { Catalog, CatalogNode, ServiceInstance, Tunnel } from '../../../discovery/catalog/types.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** A tunnel as its owner announces it. */
export interface TunnelClaim {
  /** See {@link tunnelKey}. */
  readonly key: string
  readonly node: CatalogNode
  readonly service: ServiceInstance
  readonly tunnel: Tunnel
}

/** Clients may still have an address for this long after its tunnel has gone. */
const QUIET_MS = 10 * 60_000
const REMEMBERED_MAX = 20_000

/** Identifies a tunnel. A container that is created again keeps it, and so keeps its address and Traefik's sticky cookies. */
export function tunnelKey(node: string, service: Pick<ServiceInstance, 'id'>, containerPort: number): string {
  return `${node} ${service.id} ${containerPort}`
}

/** Which tunnels the nodes of the catalog announce at which address, and which did so lately. */
export class TunnelClaims {
  readonly #catalog: Pick<Catalog, 'indexOf' | 'nodes'>
  readonly #clock: Pick<Clock, 'now'>
  readonly #byNode = new Map<CatalogNode, readonly TunnelClaim[]>()
  readonly #byAddress = new Map<string, readonly TunnelClaim[]>()
  #index = 0
  /** By address, the oldest first. */
  readonly #gone = new Map<string, { readonly key: string; readonly untilMs: number }>()

  constructor({
    catalog,
    clock,
  }: { readonly catalog: Pick<Catalog, 'indexOf' | 'nodes'>; readonly clock: Pick<Clock, 'now'> }) {
    this.#catalog = catalog
    this.#clock = clock
  }

  /** The claims by address. An address has several only until their owners have heard of each other. */
  current(): ReadonlyMap<string, readonly TunnelClaim[]> {
    const index = this.#catalog.indexOf({ kind: 'services' })
    if (index === this.#index) return this.#byAddress
    this.#index = index
    // Each own instance that is registered asks again, so it reads only the nodes that have changed.
    const nodes = new Set(this.#catalog.nodes())
    const outdated = [...this.#byNode].filter(([node]) => !nodes.has(node))
    for (const node of nodes) if (!this.#byNode.has(node)) this.#add(node)
    for (const [node, claims] of outdated) this.#remove(node, claims)
    for (const [address, { untilMs }] of this.#gone) {
      if (untilMs > this.#clock.now() && this.#gone.size <= REMEMBERED_MAX) break
      this.#gone.delete(address)
    }
    return this.#byAddress
  }

  /** Whether another tunnel has this address, or had it in the last ten minutes. */
  isTaken(address: string, key: string): boolean {
    const claims = this.current().get(address)
    if (claims !== undefined) return claims.some((claim) => claim.key !== key)
    const gone = this.#gone.get(address)
    return gone !== undefined && gone.key !== key && gone.untilMs > this.#clock.now()
  }

  /** Whether this tunnel must leave its address. Of two that chose it at the same time, the lower key stays. */
  hasLost(address: string, key: string): boolean {
    return (
      this.current()
        .get(address)
        ?.some((claim) => claim.key < key) ?? false
    )
  }

  #add(node: CatalogNode): void {
    const { name, declared, reported = node.record } = node.record
    // Only an agent serves tunnels, so those of a declared node or service mean nothing.
    const claims = [...(declared === undefined ? reported.services.values() : [])].flatMap((service) =>
      (service.tunnels ?? []).map((tunnel) => ({
        key: tunnelKey(name, service, tunnel.containerPort),
        node,
        service,
        tunnel,
      })),
    )
    this.#byNode.set(node, claims)
    for (const claim of claims) {
      const { address } = claim.tunnel
      this.#byAddress.set(address, [...(this.#byAddress.get(address) ?? []), claim])
    }
  }

  #remove(node: CatalogNode, claims: readonly TunnelClaim[]): void {
    this.#byNode.delete(node)
    for (const claim of claims) {
      const { address } = claim.tunnel
      const others = this.#byAddress.get(address)?.filter((each) => each !== claim) ?? []
      if (others.length > 0) this.#byAddress.set(address, others)
      else {
        this.#byAddress.delete(address)
        this.#gone.delete(address)
        this.#gone.set(address, { key: claim.key, untilMs: this.#clock.now() + QUIET_MS })
      }
    }
  }
}
