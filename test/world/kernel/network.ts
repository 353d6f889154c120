import { contains } from '../../../runtime/ipv4-subnets.ts'
import type { Events } from './events.ts'
import type { Host } from './host.ts'
import { Endpoint } from './tcp.ts'

/** One way between two hosts takes between these, and within one host the last. */
const LATENCY_MS = { min: 0.15, max: 0.45, local: 0.02 }
/** When Linux repeats a SYN, in seconds after the first. After the last it gives up. */
const SYN_SECONDS = [1, 3, 7, 15, 31, 63, 127]
const FIRST_FREE_PORT = 32_768
const LAST_PORT = 60_999

export interface Address {
  readonly address: string
  readonly port: number
}

/** Takes the connections to a port or a socket file. */
export interface Listener {
  readonly host: Host
  accept(endpoint: Endpoint): void
  /** A published port refuses connections while nothing listens behind it. */
  refuses?(to: Address): boolean
}

export type DatagramReceiver = (message: Buffer, from: Address) => void

/** What is bound to the ports of one protocol. */
export class Ports<Owner> {
  readonly #owners = new Map<number, Map<string, Owner>>()
  #last = FIRST_FREE_PORT

  /** Returns the port, a free one for 0; null if it is taken. */
  bind({ address, port }: Address, owner: Owner): number | null {
    const chosen = port === 0 ? this.free() : port
    const owners = this.#owners.getOrInsert(chosen, new Map())
    if ([...owners.keys()].some((taken) => taken === address || isAny(taken) || isAny(address))) return null
    owners.set(address, owner)
    return chosen
  }

  unbind({ address, port }: Address): void {
    this.#owners.get(port)?.delete(address)
  }

  at({ address, port }: Address): Owner | undefined {
    const owners = this.#owners.get(port)
    return owners?.get(address) ?? owners?.get('0.0.0.0') ?? owners?.get('::')
  }

  all(): readonly Address[] {
    return [...this.#owners].flatMap(([port, owners]) =>
      [...owners.keys()].map((address) => ({ address, port })),
    )
  }

  free(): number {
    do this.#last = this.#last === LAST_PORT ? FIRST_FREE_PORT : this.#last + 1
    while (this.#owners.get(this.#last)?.size)
    return this.#last
  }
}

/** A network namespace: that of a host in one boot, or of a container. It has only IPv4. */
export class Stack {
  readonly host: Host
  /** By address, the name of the interface and the length of the prefix. The first is the source of what leaves. */
  readonly addresses = new Map<string, { readonly device: string; readonly prefix: number }>()
  readonly tcp = new Ports<Listener>()
  readonly udp = new Ports<DatagramReceiver>()
  #outgoing: Endpoint[] = []
  /** Without a default route, packets reach only the own subnets. */
  hasDefaultRoute = true
  /** The addresses of a name that only this namespace knows, such as that of a neighbouring container. */
  lookUp: (name: string) => readonly string[] = () => []

  constructor(host: Host) {
    this.host = host
  }

  /** Lists a connection that was opened from here in `tcpTable`, until it closes. */
  note(endpoint: Endpoint): void {
    this.#outgoing = [...this.#outgoing.filter(({ isOpen }) => isOpen), endpoint]
  }

  /** The first columns of /proc/net/tcp, for the connections that were opened from here. */
  tcpTable(): string {
    const hex = ({ address, port }: Address): string =>
      `${Buffer.from(address.split('.').map(Number)).reverse().toString('hex')}:${port.toString(16).padStart(4, '0')}`
    return this.#outgoing
      .flatMap(({ isOpen, local, remote }) =>
        isOpen && local && remote ? `${hex(local)} ${hex(remote)}` : [],
      )
      .map((ends, at) => `${at}: ${ends.toUpperCase()} 01 00000000:00000000\n`)
      .join('')
  }

  has(address: string): boolean {
    return isLoopback(address) || isAny(address) || this.addresses.has(address)
  }

  /** The own address in the subnet of this one, if there is any. */
  beside(address: string): string | undefined {
    for (const [own, { prefix }] of this.addresses) if (contains(`${own}/${prefix}`, address)) return own
    return undefined
  }

  /** The own address from which packets go to this one. */
  sourceFor(address: string): string {
    if (isLoopback(address) || isAny(address)) return '127.0.0.1'
    if (this.addresses.has(address)) return address
    return this.beside(address) ?? [...this.addresses.keys()][0] ?? '127.0.0.1'
  }
}

/** The wires between the hosts. */
export class Network {
  /** What DNS answers, by name. */
  readonly names = new Map<string, readonly string[]>()
  readonly events: Events
  readonly #hosts: readonly Host[]
  readonly #random: () => number
  readonly #cuts = new Set<string>()

  constructor(events: Events, hosts: readonly Host[], random: () => number) {
    this.events = events
    this.#hosts = hosts
    this.#random = random
  }

  /** Drops all packets between these hosts and the others: by default, all that are no visitors. Returns the function that ends all cuts. */
  cut(
    some: readonly Host[],
    others = this.#hosts.filter((host) => !host.isVisitor && !some.includes(host)),
  ): () => void {
    for (const a of some) {
      a.world.note(a.name, `is cut off from ${others.map(({ name }) => name).join(', ')}`)
      for (const b of others) this.#cuts.add(`${a.name} ${b.name}`).add(`${b.name} ${a.name}`)
    }
    return () => this.heal()
  }

  heal(): void {
    this.#hosts[0]?.world.note('network', 'heals')
    this.#cuts.clear()
  }

  /** Whether a packet gets from one host to the other now. */
  carries(from: Host, to: Host): boolean {
    return (
      from.isOn &&
      to.isOn &&
      (from === to || this.#cuts.size === 0 || !this.#cuts.has(`${from.name} ${to.name}`))
    )
  }

  latencyMs(from: Host, to: Host): number {
    return from === to
      ? LATENCY_MS.local
      : LATENCY_MS.min + this.#random() * (LATENCY_MS.max - LATENCY_MS.min)
  }

  /** Opens a TCP connection, and calls `done` with its near end or the code of an error. `isWanted` ends the attempts. */
  connect(
    from: Stack,
    to: Address,
    isWanted: () => boolean,
    done: (result: Endpoint | string) => void,
  ): void {
    const startedMs = this.events.nowMs
    const attempt = (count: number): void => {
      if (!isWanted()) return
      const stack = this.#route(from, to.address)
      if (stack === 'nowhere') {
        done('ENETUNREACH')
        return
      }
      if (stack === undefined) {
        const next = SYN_SECONDS[count]
        if (next === undefined) {
          done('ETIMEDOUT')
          return
        }
        return void this.events.after(startedMs + next * 1000 - this.events.nowMs, () => attempt(count + 1))
      }
      const listener = stack.tcp.at(to)
      const source = { address: sourceSeenBy(stack, from, to), port: from.tcp.free() }
      const result =
        listener === undefined || listener.refuses?.(to)
          ? 'ECONNREFUSED'
          : this.join(from.host, listener, source, to)
      if (result !== 'ECONNREFUSED') from.note(result)
      this.events.after(this.latencyMs(stack.host, from.host), () => done(result))
    }
    this.events.after(LATENCY_MS.local, () => attempt(0))
  }

  /** Makes a connection to a listener, and returns its near end. One over a socket file has no addresses. */
  join(from: Host, listener: Listener, source?: Address, target?: Address): Endpoint {
    const near = new Endpoint(this, from, source, target)
    const far = new Endpoint(this, listener.host, target, source)
    near.peer = far
    far.peer = near
    listener.accept(far)
    return near
  }

  sendDatagram(from: Stack, port: number, to: Address, message: Buffer): void {
    const stack = this.#route(from, to.address)
    if (stack === undefined || stack === 'nowhere') return
    const source = { address: sourceSeenBy(stack, from, to), port }
    this.events.after(this.latencyMs(from.host, stack.host), () => stack.udp.at(to)?.(message, source))
  }

  /** Undefined if packets are lost. The world has no internet, so there is no route to an address that no host ever had. */
  #route(from: Stack, address: string): Stack | undefined | 'nowhere' {
    if (from.has(address)) return from
    if (!from.hasDefaultRoute && from.beside(address) === undefined) return 'nowhere'
    const { host } = from
    const container = [...host.containerStacks].find((stack) => stack.addresses.has(address))
    // Docker drops the packets between two of its networks.
    if (container !== undefined && from.beside(address) === undefined) return undefined
    const isOnWire = ({ stack }: Host): boolean => stack.addresses.get(address)?.device === 'eth0'
    const stack = container ?? (host.stack.addresses.has(address) ? host : this.#hosts.find(isOnWire))?.stack
    if (stack === undefined) return 'nowhere'
    return this.carries(from.host, stack.host) ? stack : undefined
  }
}

/** What a container sends to another host has the address of its own host. */
function sourceSeenBy(receiver: Stack, from: Stack, to: Address): string {
  return (receiver.host === from.host ? from : from.host.stack).sourceFor(to.address)
}

function isAny(address: string): boolean {
  return address === '0.0.0.0' || address === '::'
}

function isLoopback(address: string): boolean {
  return address.startsWith('127.')
}
