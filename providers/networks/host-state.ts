import { join } from 'node:path'
import type { Logger } from 'pino'
import { toNumber } from '../../runtime/ipv4-subnets.ts'
import { KeptFile } from '../../runtime/kept-file.ts'
import { Listeners } from '../../runtime/listeners.ts'
import type { AssignedAddress } from './address-book.ts'
import { networkOf, type Slice, startOf } from './addresses.ts'
import { type Allocation, sliceIn } from './allocations.ts'
import type { NetworkEndpoint } from './table.ts'

/** A cluster network that exists in the engine of this host. */
export interface HeldNetwork extends Slice {
  readonly name: string
  readonly isInternal: boolean
}

/** What a host publishes to another host. */
export interface Announcement {
  readonly zone: string
  /** The networks that both hosts are in, as far as the sender's links work. */
  readonly networks: readonly string[]
  readonly endpoints: readonly NetworkEndpoint[]
}

interface Fields {
  /** As a leader has last confirmed them. */
  readonly allocations: readonly Allocation[]
  readonly held: readonly HeldNetwork[]
  /** The project records that need a network on this host, also while they have no containers. */
  readonly uses: readonly {
    readonly network: string
    readonly record: string
    readonly isExternal: boolean
  }[]
  readonly book: readonly AssignedAddress[]
  /** The last announcement of each other host. */
  readonly peers: readonly (Announcement & { readonly node: string })[]
}

/** What this host knows about cluster networks. It is kept in a file, so that they work after a restart without a quorum. */
export class HostState {
  readonly node: string
  readonly #file: KeptFile
  readonly #listeners = new Listeners()
  #now: Fields = { allocations: [], held: [], uses: [], book: [], peers: [] }

  constructor(node: string, folder: string, log: Logger) {
    this.node = node
    this.#file = new KeptFile({ path: join(folder, 'state.json'), throttleMs: 1_000 }, { log })
  }

  get now(): Fields {
    return this.#now
  }

  async load(): Promise<void> {
    await this.#file.load(
      (text) => this.change(JSON.parse(text)),
      `cannot use ${this.#file.path}: it is written anew`,
    )
  }

  /** Changes some fields, and forgets the addresses of networks that no longer exist. */
  change(fields: Partial<Fields>): void {
    const next = { ...this.#now, ...fields }
    const networks = new Set(
      [...next.allocations, ...next.held].map(({ name, subnet }) => `${name} ${toNumber(subnet)}`),
    )
    const exists = ({ network, address }: AssignedAddress): boolean =>
      networks.has(`${network} ${networkOf(toNumber(address))}`)
    const nodes = new Set(next.allocations.flatMap(({ hosts }) => hosts.map(({ node }) => node)))
    const peers = next.peers
      .filter(({ node }) => nodes.has(node))
      .map((peer) => ({ ...peer, endpoints: peer.endpoints.filter(exists) }))
    this.#now = { ...next, book: next.book.filter(exists), peers }
    this.#file.save(() => JSON.stringify(this.#now))
    this.#listeners.notify()
  }

  /** Resolves when the state is on disk. @throws the error of the file system */
  flush(): Promise<void> {
    return this.#file.flush()
  }

  /** Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  heldNamed(name: string): HeldNetwork | undefined {
    return this.#now.held.find((each) => each.name === name)
  }

  /** Tells whether the cluster has given this host the addresses that its network has. Otherwise no packet crosses hosts. */
  isAllocated(network: HeldNetwork): boolean {
    const slice = sliceIn(this.#now.allocations, network.name, this.node)
    return slice !== null && startOf(slice) === startOf(network)
  }

  /** Lists the slices that other hosts have or had in the networks of this host. `start` is the first address of each. */
  otherSlices(): { network: string; node: string; start: number; hasLeft: boolean }[] {
    const own = new Set(this.#now.held.filter((each) => this.isAllocated(each)).map(({ name }) => name))
    return this.#now.allocations
      .filter(({ name }) => own.has(name))
      .flatMap(({ name, subnet, hosts }) =>
        hosts.map(({ node, slice, hasLeft }) => ({
          network: name,
          node,
          start: startOf({ subnet, slice }),
          hasLeft,
        })),
      )
      .filter(({ node }) => node !== this.node)
  }
}
