import type {
  Catalog,
  CatalogNode,
  NodeRecord,
  ServiceInstance,
  Tunnel,
} from '../../../discovery/catalog/types.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** A tunnel as its owner announces it. */
export interface Claim {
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
export class Claims {
  readonly #catalog: Pick<Catalog, 'index' | 'nodes'>
  readonly #clock: Pick<Clock, 'now'>
  readonly #ofRecord = new WeakMap<NodeRecord, readonly Omit<Claim, 'node'>[]>()
  #index = 0
  #byAddress: ReadonlyMap<string, readonly Claim[]> = new Map()
  /** By address, the oldest first. */
  readonly #gone = new Map<string, { readonly key: string; readonly untilMs: number }>()

  constructor({
    catalog,
    clock,
  }: { readonly catalog: Pick<Catalog, 'index' | 'nodes'>; readonly clock: Pick<Clock, 'now'> }) {
    this.#catalog = catalog
    this.#clock = clock
  }

  /** The claims by address. An address has several only until their owners have heard of each other. */
  current(): ReadonlyMap<string, readonly Claim[]> {
    if (this.#index === this.#catalog.index) return this.#byAddress
    this.#index = this.#catalog.index
    const before = this.#byAddress
    // Only an agent serves tunnels, so those of a declared node or service mean nothing.
    const all = this.#catalog.nodes().flatMap((node) => {
      const { declared, reported = node.record } = node.record
      return declared === undefined ? this.#read(reported).map((claim) => ({ ...claim, node })) : []
    })
    this.#byAddress = Map.groupBy(all, ({ tunnel }) => tunnel.address)
    this.#remember(before)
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

  #read(record: NodeRecord): readonly Omit<Claim, 'node'>[] {
    return this.#ofRecord.getOrInsertComputed(record, () =>
      [...record.services.values()].flatMap((service) =>
        (service.tunnels ?? []).map((tunnel) => ({
          key: tunnelKey(record.name, service, tunnel.containerPort),
          service,
          tunnel,
        })),
      ),
    )
  }

  #remember(before: ReadonlyMap<string, readonly Claim[]>): void {
    const nowMs = this.#clock.now()
    for (const [address, [claim]] of before) {
      if (claim === undefined || this.#byAddress.has(address)) continue
      this.#gone.delete(address)
      this.#gone.set(address, { key: claim.key, untilMs: nowMs + QUIET_MS })
    }
    for (const [address, { untilMs }] of this.#gone) {
      if (untilMs > nowMs && this.#gone.size <= REMEMBERED_MAX) break
      this.#gone.delete(address)
    }
  }
}
