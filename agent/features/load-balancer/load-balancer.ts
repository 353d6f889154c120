import type { Logger } from 'pino'
import { Gauge, type Registry } from 'prom-client'
import type { ConsensusClient, LeaseInfo } from '../../../consensus/client.ts'
import { AddressLock } from '../../../consensus/leases/address-lock.ts'
import type { LeaseKeeper } from '../../../consensus/leases/leases.ts'
import { publicAddresses } from '../../../discovery/catalog/node-facts.ts'
import { systemProbe } from '../../../discovery/health/probes/prober.ts'
import { FloatingAddress, LOCK_TIMES } from '../../../providers/floating-address/floating-address.ts'
import { HostAddress } from '../../../providers/floating-address/host-address.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { fixedRateLoop, type Loop } from '../../../runtime/loop.ts'
import type { Config } from '../../config/types.ts'
import type { Entry } from '../../findings/rules/entrance.ts'
import type { Facts } from '../../wiring/facts.ts'
import { DNS_PROVIDERS } from '../public-dns/table.ts'
import { EntryCheck } from './ingress-check.ts'
import type { Fitness } from './placement.ts'

const CHECK_MS = 500

/** Whether this node is set up to keep records in a DNS zone. */
export function writesDns(config: Config): boolean {
  return config.publicDns !== null
}

/** The lease whose holder has the address at this position of `lb.address`. */
export function addressLease(address: string, position: number): string {
  return position === 0 ? 'lb_leader' : `lb_${address}`
}

interface LoadBalancerCollaborators extends Pick<Facts, 'membership' | 'catalog' | 'self'> {
  readonly client: ConsensusClient
  readonly leases: LeaseKeeper
  readonly log: Logger
  readonly metrics: Registry
}

/**
 * This node as an entrance of the cluster: it checks its entry point, tells the others how fit it is, and has the floating
 * addresses of its leases. Without settings for an address, a check or DNS it does nothing.
 */
export class LoadBalancer {
  readonly #with: LoadBalancerCollaborators
  readonly #isOn: boolean
  /** Visitors find the load balancer only by its public address in DNS. */
  readonly #needsPublicAddress: boolean
  readonly #check: EntryCheck
  readonly #loop: Loop
  readonly #addresses: readonly { lease: string; address: string; floating: FloatingAddress }[]

  constructor(config: Config, collaborators: LoadBalancerCollaborators) {
    const { client, leases, catalog, membership, log } = collaborators
    const { lb } = config
    const node = config.node.name
    const { now } = systemClock
    this.#with = collaborators
    this.#isOn = lb.addresses.length > 0 || lb.checks !== null || writesDns(config)
    this.#needsPublicAddress =
      lb.addresses.length === 0 &&
      DNS_PROVIDERS.some((provider) => config.publicDns?.[provider]?.lbAddresses.length === 0)
    const registered = () => catalog.local.record().checks
    this.#check = new EntryCheck(lb.checks, { probe: systemProbe(), registered, log })
    this.#loop = fixedRateLoop(CHECK_MS, {
      step: () => this.#look(),
      failed: (err) => this.#failed(err),
    })
    const hasSuccessor = (): boolean =>
      membership.members().some(({ name, status }) => name !== node && status === 'alive')
    this.#addresses = lb.addresses.map((address, position) => {
      const lease = addressLease(address, position)
      const lock = new AddressLock(
        { node, address, lease, ...LOCK_TIMES },
        { client, clock: systemClock, log },
      )
      const host = new HostAddress({ address, interface: lb.interface }, { now })
      const parts = { lock, host, leases, hasSuccessor, now, log }
      return { lease, address, floating: new FloatingAddress({ node, address, lease }, parts) }
    })
    this.#addMetrics()
  }

  /** Resolves when this node has announced how fit it is. */
  async start(): Promise<void> {
    if (!this.#isOn) return
    await Promise.all(this.#addresses.map(({ floating }) => floating.start()))
    await this.#look().catch((err: unknown) => this.#failed(err))
    this.#loop.start(CHECK_MS)
  }

  /** Hands the addresses over. Stop the keeper of the leases at the same time. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), ...this.#addresses.map(({ floating }) => floating.stop())])
  }

  /** A lease with its floating address, and with what keeps this node from serving visitors under it. */
  describe(lease: LeaseInfo): LeaseInfo & { readonly address?: string; readonly problem?: string } {
    const own = this.#addresses.find((each) => each.lease === lease.name)
    if (own === undefined && lease.name !== 'lb_leader') return lease
    const problem = own?.floating.status().note ?? this.#problem()
    return { ...lease, ...(own && { address: own.address }), ...(problem !== null && { problem }) }
  }

  /** How this node stands as an entrance. */
  entry(): Entry {
    const { leases } = this.#with
    const addresses = this.#addresses.map(({ lease, address, floating }) => ({
      address,
      ...floating.status(),
      isHeld: leases.holds(lease),
    }))
    const getsVisitors = this.#isOn && (leases.holds('lb_leader') || addresses.some(({ isHeld }) => isHeld))
    return { addresses, problem: getsVisitors ? this.#problem() : null }
  }

  #failed(err: unknown): void {
    this.#with.log.error({ err }, 'looking for the entry point failed')
  }

  async #look(): Promise<void> {
    const { self, membership, client } = this.#with
    await this.#check.check()
    const fitness = this.#fitness()
    const floats = this.#addresses
      .map(({ floating }, position) => (floating.status().state === 'unable' ? '' : position))
      .join('')
    if (self.fitness === fitness && self.floats === floats) return
    self.floats = floats
    self.fitness = fitness
    self.announce(membership, client.status())
  }

  /** Why visitors would not be served here; null if they would. */
  #problem(): string | null {
    if (this.#check.problem !== null || !this.#needsPublicAddress) return this.#check.problem
    const { ipv4, ipv6 } = publicAddresses(this.#with.catalog.local.record())
    return (ipv4 ?? ipv6) === null ? 'this node has no public address for DNS; see node.public_ipv4' : null
  }

  #fitness(): Fitness {
    const states = this.#addresses.map(({ floating }) => floating.status().state)
    const isUp = this.#problem() === null
    if (states.length > 0 && !states.includes('unable')) return isUp ? 'floating' : 'floating-down'
    return isUp ? 'up' : 'down'
  }

  #addMetrics(): void {
    const registers = [this.#with.metrics]
    const entry: Gauge<'state'> = new Gauge({
      name: 'constellation_lb_entry',
      help: '1 for the verdict of the ingress health check of this node: up or down',
      labelNames: ['state'],
      registers,
      collect: () => {
        entry.reset()
        if (this.#isOn) entry.set({ state: this.#problem() === null ? 'up' : 'down' }, 1)
      },
    })
    const states: Gauge<'address' | 'state'> = new Gauge({
      name: 'constellation_lb_address',
      help: '1 for the state of each floating address on this host: here, standby, unable or conflict',
      labelNames: ['address', 'state'],
      registers,
      collect: () => {
        states.reset()
        for (const { address, floating } of this.#addresses)
          states.set({ address, state: floating.status().state }, 1)
      },
    })
  }
}
