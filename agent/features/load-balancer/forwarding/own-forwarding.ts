import { isDeepStrictEqual } from 'node:util'
import { hostOf } from '../../../../discovery/catalog/node-view.ts'
import { isLoopback } from '../../../../discovery/host-port.ts'
import { type Port, type PortProblem, portName } from '../../../../providers/forwarding/port.ts'
import { probe } from '../../../../providers/forwarding/probe.ts'
import { Redirect } from '../../../../providers/forwarding/redirect.ts'
import type { Places } from '../../../../providers/forwarding/rules.ts'
import { isPublic } from '../../../../providers/node-facts/addresses.ts'
import type { ForwardedPort } from '../../../../providers/projects/model/ports/fates.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'
import { addressForVisitors, neighbourVisits } from '../neighbour-visits.ts'
import { PortsCheck } from '../ports-check.ts'
import { arrivalAddress, type LbConfig } from '../settings.ts'

const LOOK_MS = 5000
const UNABLE_MS = 500

/** Keeps the forwarded ports ready on a host that can take a floating address, and knows which of them would not answer here. */
export class OwnForwarding {
  readonly #host: Host<LbConfig>
  readonly #redirect: Redirect
  readonly #firewall: Readonly<Record<Port['protocol'], PortsCheck>>
  readonly #loops: readonly Loop[]
  #ports: readonly ForwardedPort[] = []
  /** Null while this host redirects nothing. */
  #problems: readonly PortProblem[] | null = null
  /** When each port that is taken was first found so, and when the last look began. */
  #takenSinceMs = new Map<string, number>()
  #lookedAtMs = 0

  constructor(host: Host<LbConfig>, mark: string) {
    const { portForwarder, containers } = host.views
    if (portForwarder === undefined) throw new Error('forwarded ports need the feature projects')
    this.#host = host
    this.#redirect = new Redirect({ mark, listenersMax: host.descriptors.carried.listeners }, portForwarder)
    this.#firewall = { tcp: this.#firewallCheck('tcp'), udp: this.#firewallCheck('udp') }
    const failed = (err: unknown): void => host.log.warn({ err }, 'looking after the forwarded ports failed')
    // A port looks taken between the start of a project's container and the news of it. A rival may start as soon as that container ends.
    const dependsOnContainers = (): boolean =>
      Boolean(this.#problems?.length) || this.#ports.some(({ rivalHosts }) => rivalHosts?.includes(host.node))
    const watch = (wake: () => void): (() => void)[] =>
      containers ? [containers.source.onChange(() => dependsOnContainers() && wake())] : []
    this.#loops = [
      new Loop({ retryMs: LOOK_MS }, { step: () => this.#keep(), failed, watch }),
      new Loop({ retryMs: LOOK_MS }, { step: (signal) => this.#checkFirewall(signal), failed }),
    ]
  }

  /** Forwards these ports from now on. */
  set(ports: readonly ForwardedPort[]): void {
    const hasChanged = !isDeepStrictEqual(ports, this.#ports)
    this.#ports = ports
    for (const loop of this.#loops) {
      if (hasChanged) loop.wake()
      loop.start()
    }
  }

  /** Removes the listeners and the rules. @throws Error if the rules stay */
  async stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()))
    await this.#redirect.remove()
  }

  /** Tells whether the neighbours have found the firewall closed. */
  isBlocked(): boolean {
    return Object.values(this.#firewall).some(({ closed }) => closed !== null)
  }

  /** Returns what the last look has found. */
  problems(): readonly PortProblem[] {
    const why = `its firewall blocks port ${this.#host.options().forwardPort}`
    const closed = this.#working().filter(({ protocol }) => this.#firewall[protocol].closed !== null)
    return [
      ...(this.#problems ?? []).filter((each) => !this.#isNewlyTaken(each)),
      ...closed.map(
        ({ project, protocol, port }): PortProblem => ({ project, protocol, port, cause: 'firewall', why }),
      ),
    ]
  }

  async #keep(): Promise<number> {
    const { options, membership } = this.#host
    if (this.#ports.length === 0) {
      this.#problems = null
      await this.#redirect.remove()
      return Infinity
    }
    // The rules stay on a host that loses its link, so that they are ready when the address returns.
    if (this.#problems === null && membership.local().meta.floats === undefined) return UNABLE_MS
    const nowMs = this.#host.clock.now()
    const published = this.#publishedByProjects()
    const arrivals = (addresses: readonly string[]): string[] => [
      ...new Set(addresses.map((address) => arrivalAddress(options(), address))),
    ]
    this.#problems = await this.#redirect.keep(
      this.#ports.map((each) => {
        const publishers = published.get(portName(each)) ?? []
        const hasRival = each.rivalHosts?.includes(this.#host.node) && !publishers.includes(each.project)
        return {
          ...each,
          addresses: arrivals(each.addresses),
          isHere: publishers.length > 0,
          ...(hasRival && { reservedAt: arrivals(options().addresses) }),
        }
      }),
      { innerPort: options().forwardPort, probeAddress: addressForVisitors(this.#host), ...this.#shared() },
    )
    const taken = this.#problems.filter(({ cause }) => cause === 'taken').map(portName)
    this.#takenSinceMs = new Map(taken.map((name) => [name, this.#takenSinceMs.get(name) ?? nowMs]))
    this.#lookedAtMs = nowMs
    return LOOK_MS
  }

  /** Tells the rules if a provider delivers a floating address to the address at which the members reach this host. */
  #shared(): Pick<Places, 'shared'> {
    const { options, membership } = this.#host
    const address = hostOf(membership.local().address)
    if (!options().localAddresses.includes(address)) return {}
    const all = [address, ...membership.members().map((member) => hostOf(member.address))]
    return { shared: { address, members: [...new Set(all)].filter((each) => isPublic(each, 4)).sort() } }
  }

  /** Docker listens seconds before it reports that a project's container runs, so a later look has to confirm that a port is taken. */
  #isNewlyTaken(port: Port): boolean {
    const sinceMs = this.#takenSinceMs.get(portName(port))
    return sinceMs !== undefined && this.#lookedAtMs - sinceMs < LOOK_MS
  }

  /** Returns the records whose containers publish each port on this host. */
  #publishedByProjects(): ReadonlyMap<string, readonly string[]> {
    const published = new Map<string, string[]>()
    const containers = (this.#host.views.containers?.source.fates() ?? [])
      .map(({ translation }) => translation.container)
      .filter(
        ({ labels, state }) => 'constellation.project' in labels && ['running', 'paused'].includes(state),
      )
    for (const { labels, bindings } of containers)
      for (const { protocol, hostPort } of bindings.filter(({ hostIp }) => !isLoopback(hostIp)))
        published
          .getOrInsert(portName({ protocol, port: hostPort }), [])
          .push(labels['constellation.project'] ?? '')
    return published
  }

  /** Returns the ports that have a rule and a listener. */
  #working(): readonly ForwardedPort[] {
    if (this.#problems === null) return []
    const broken = new Set(this.#problems.map(portName))
    return this.#ports.filter((each) => each.addresses.length > 0 && !broken.has(portName(each)))
  }

  async #checkFirewall(signal: AbortSignal): Promise<number> {
    await Promise.all(Object.values(this.#firewall).map((check) => check.check(signal)))
    return this.#ports.length === 0 ? Infinity : LOOK_MS
  }

  #firewallCheck(protocol: Port['protocol']): PortsCheck {
    const { options, log } = this.#host
    const visits = neighbourVisits(this.#host, {
      report: `forwarding-${protocol}`,
      ports: () => [options().forwardPort],
      reaches: (place, timeoutMs) => probe(protocol, place, timeoutMs),
    })
    // An empty `lb.ports` says that the firewall keeps the other hosts out on purpose.
    const isDue = (): boolean =>
      options().ports.length > 0 && this.#working().some((each) => each.protocol === protocol)
    return new PortsCheck({ visits: { ...visits, address: () => (isDue() ? visits.address() : null) }, log })
  }
}
