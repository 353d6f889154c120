import { readdirSync } from 'node:fs'
import { BlockList, isIP } from 'node:net'
import { endianness, networkInterfaces } from 'node:os'
import type { Clock } from '../../runtime/clock.ts'
import { readOrEmpty } from '../../runtime/read.ts'

const FRESH_MS = 1000
/** It takes longer than this to create a network and to start a container in it. */
const FRESH_FOR_STRANGERS_MS = 50
/** The names that Docker and Podman give to the ports of containers. */
const CONTAINER_PORT = /^veth[\da-f]+$/

/** What the kernel tells about the network of this host. */
export interface HostNetwork {
  /** The texts of `route` and `ipv6_route` in /proc. */
  routes(): readonly [string, string]
  /** The ports of a bridge; null if the interface is no bridge. */
  portsOf(device: string): readonly string[] | null
  addresses(): readonly string[]
}

interface Route {
  readonly device: string
  readonly bits: number
  readonly subnet: BlockList
  readonly isClosed: boolean
}

const SYSTEM: HostNetwork = {
  // The unit hides /proc/net, but not the folder of the process.
  routes: () => [readOrEmpty('/proc/self/net/route'), readOrEmpty('/proc/self/net/ipv6_route')],
  portsOf(device) {
    try {
      return readdirSync(`/sys/class/net/${device}/brif`)
    } catch {
      return null
    }
  },
  addresses: () =>
    Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address)),
}

/**
 * The bridges of this host that have only containers on them. An address that is routed into one never leads to another host. A
 * bridge with a network card or a tunnel among its ports does lead there, and so does a narrower route.
 */
export class HostBridges {
  readonly #clock: Pick<Clock, 'now'>
  readonly #network: HostNetwork
  #readAt = Number.NEGATIVE_INFINITY
  #text = ''
  #version = 0
  /** The narrowest first. */
  #routes: readonly Route[] = []
  #addresses: ReadonlySet<string> = new Set()

  constructor(clock: Pick<Clock, 'now'>, network = SYSTEM) {
    this.#clock = clock
    this.#network = network
  }

  /** Rises when the answers may have changed. It is 0, and nothing is read, until somebody has asked. */
  get version(): number {
    if (this.#version > 0) this.#read()
    return this.#version
  }

  /** The name of the bridge into which this host routes an address; null if it goes elsewhere. */
  bridgeTo(address: string): string | null {
    this.#read()
    const family = isIP(address)
    const route = this.#routes.find(
      ({ subnet }) => family !== 0 && subnet.check(address, `ipv${family === 4 ? 4 : 6}`),
    )
    return route?.isClosed ? route.device : null
  }

  /** Whether an agent with this address runs on this host, and so shares its bridges. */
  isHere(address: string): boolean {
    return this.bridgeTo(address) !== null || this.#addresses.has(address)
  }

  /** Where a client with this address runs; null if it is not on this host. */
  originOf(address: string): 'host' | 'container' | null {
    if (!this.isHere(address)) this.#read(FRESH_FOR_STRANGERS_MS)
    if (this.#addresses.has(address)) return 'host'
    return this.bridgeTo(address) === null ? null : 'container'
  }

  #read(freshMs = FRESH_MS): void {
    const now = this.#clock.now()
    if (now - this.#readAt < freshMs) return
    this.#readAt = now
    const [four, six] = this.#network.routes()
    const subnets = [...subnetsOf4(four), ...subnetsOf6(six)].map((each) => ({
      ...each,
      isClosed:
        each.isDirect &&
        (this.#network.portsOf(each.device)?.every((port) => CONTAINER_PORT.test(port)) ?? false),
    }))
    const addresses = this.#network.addresses()
    const text = JSON.stringify([subnets, addresses])
    if (text === this.#text) return
    this.#text = text
    this.#version += 1
    this.#addresses = new Set(addresses)
    this.#routes = subnets
      .map(({ address, bits, device, isClosed }) => {
        const subnet = new BlockList()
        subnet.addSubnet(address, bits, address.includes(':') ? 'ipv6' : 'ipv4')
        return { device, bits, subnet, isClosed }
      })
      .sort((a, b) => b.bits - a.bits)
  }
}

/** The IPv4 subnets to which this host is attached, and those that it reaches through a gateway, such as `10.0.0.0/24`. */
export function ipv4Routes(): { readonly attached: readonly string[]; readonly routed: readonly string[] } {
  const [four] = SYSTEM.routes()
  // Default routes cover everything, also the two halves by which a VPN overrides the usual one.
  const routes = subnetsOf4(four).filter(({ bits }) => bits > 1)
  const written = (isDirect: boolean): string[] =>
    routes.filter((each) => each.isDirect === isDirect).map(({ address, bits }) => `${address}/${bits}`)
  return { attached: written(true), routed: written(false) }
}

interface Subnet {
  readonly address: string
  readonly bits: number
  readonly device: string
  /** It has no gateway. */
  readonly isDirect: boolean
}

function subnetsOf4(text: string): readonly Subnet[] {
  return [...text.matchAll(/^(\S+)\t([\dA-F]{8})\t([\dA-F]{8})(?:\t\S+){4}\t([\dA-F]{8})/gm)].map(
    ([, device = '', target = '', gateway, mask = '']) => {
      const bytes = Buffer.from(target, 'hex')
      return {
        address: (endianness() === 'LE' ? bytes.reverse() : bytes).join('.'),
        bits: Number.parseInt(mask, 16).toString(2).replaceAll('0', '').length,
        device,
        isDirect: gateway === '00000000',
      }
    },
  )
}

function subnetsOf6(text: string): readonly Subnet[] {
  return [...text.matchAll(/^([\da-f]{32}) ([\da-f]{2}) \S+ \S+ (\S+) .* (\S+)$/gm)]
    .map(([, target = '', bits = '', gateway = '', device = '']) => ({
      address: target.replace(/(.{4})(?!$)/g, '$1:'),
      bits: Number.parseInt(bits, 16),
      device,
      isDirect: /^0+$/.test(gateway),
    }))
    .filter(({ bits }) => bits > 0)
}
