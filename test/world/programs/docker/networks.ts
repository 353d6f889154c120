import type Docker from 'dockerode'
import { bitsOf, contains, overlap, partsOf, spanOf, toText } from '../../../../runtime/ipv4-subnets.ts'
import { Stack } from '../../kernel/network.ts'
import type { Container } from './container.ts'
import type { Engine } from './engine.ts'
import { demandKnown, type Labels, Refusal } from './requests.ts'

/** The engine's default pools. */
const SUBNETS = [...[...partsOf('172.16.0.0/12', 16)].slice(1), ...partsOf('192.168.0.0/16', 20)]
/** The drivers of the networks that each engine has. */
export const BUILT_IN = { bridge: 'bridge', host: 'host', none: 'null' }
const BRIDGE_NAME = 'com.docker.network.bridge.name'

interface Pool {
  readonly Subnet: string
  readonly Gateway: string
  readonly IPRange?: string
  readonly AuxiliaryAddresses?: Labels
}

/** A network as the API lists it. */
export interface Network {
  readonly Name: string
  readonly Id: string
  readonly Created: string
  readonly Driver: string
  readonly Internal: boolean
  readonly IPAM: { readonly Driver: 'default'; readonly Config: readonly Pool[] }
  readonly Options: Labels
  readonly Labels: Labels
}

/** The place of a container in a network. */
export interface Attachment {
  readonly settings: Docker.EndpointSettings
  /** Empty unless the container runs. */
  address: string
}

/** The bridges of a host, and the addresses and names of the containers on them. */
export class Networks {
  /** By name. */
  readonly all = new Map<string, Network>()
  readonly #engine: Engine

  constructor(engine: Engine) {
    this.#engine = engine
  }

  /** Brings up the bridges when the daemon starts. The default network is new, unless `live-restore` has kept containers. */
  restore(hasKept: boolean): void {
    if (!hasKept) this.all.delete('bridge')
    for (const [Name, Driver] of Object.entries(BUILT_IN))
      if (!this.all.has(Name))
        this.#add(
          { Name, Driver, ...(Name === 'bridge' && { Options: { [BRIDGE_NAME]: 'docker0' } }) },
          SUBNETS[0],
        )
    for (const network of this.all.values()) this.#raise(network)
  }

  /** Finds a network by its name, its id or the beginning of that. */
  find(name: string): Network | undefined {
    return this.all.get(name) ?? [...this.all.values()].find(({ Id }) => Id.startsWith(name))
  }

  /** @throws Refusal if there is none */
  get(name: string): Network {
    const found = this.find(name)
    if (found === undefined) throw new Refusal(404, `network ${name} not found`)
    return found
  }

  /** @throws Refusal if its name or its subnet is taken */
  create(request: Docker.NetworkCreateOptions): Network {
    const { world, stack } = this.#engine.host
    const { Name, Driver, IPAM } = request
    demandKnown(
      world,
      'a network',
      request,
      'Name CheckDuplicate Driver Internal Attachable IPAM Options Labels',
    )
    if ((Driver || 'bridge') !== 'bridge' || (IPAM?.Config?.length ?? 0) > 1)
      world.refuse(`the driver or the subnets of ${Name}`)
    if (this.all.has(Name)) throw new Refusal(409, `network with name ${Name} already exists`)
    const taken = [...this.all.values()].flatMap(({ IPAM }) => IPAM.Config.map(({ Subnet }) => Subnet))
    const routed = [...stack.addresses].map(([address, { prefix }]) => `${address}/${prefix}`)
    const subnet =
      IPAM?.Config?.[0]?.Subnet ?? SUBNETS.find((each) => !routed.some((other) => overlap(each, other)))
    if (subnet === undefined)
      throw new Refusal(
        404,
        'could not find an available, non-overlapping IPv4 address pool among the defaults to assign to the network',
      )
    if (taken.some((other) => overlap(subnet, other)))
      throw new Refusal(403, 'Pool overlaps with other one on this address space')
    this.#engine.commit()
    const network = this.#add({ ...request, Driver: 'bridge' }, subnet)
    this.#raise(network)
    this.#tell(network, 'create')
    return network
  }

  /** @throws Refusal if a running container is in it */
  remove(network: Network): void {
    const { Name, Id, IPAM } = network
    if (Name in BUILT_IN) throw new Refusal(403, `${Name} is a pre-defined network and cannot be removed`)
    if (this.membersOf(Name).length > 0)
      throw new Refusal(403, `error while removing network: network ${Name} id ${Id} has active endpoints`)
    this.all.delete(Name)
    for (const { Gateway } of IPAM.Config) this.#engine.host.stack.addresses.delete(Gateway)
    this.#tell(network, 'destroy')
  }

  /** The containers that have an address in a network. */
  membersOf(name: string): (Attachment & { readonly container: Container })[] {
    return [...this.#engine.containers.values()].flatMap((container) => {
      const attachment = container.attachments.get(name)
      return attachment?.address ? { ...attachment, container } : []
    })
  }

  /** Returns the network namespace for a start of a container. @param undo gets what frees its addresses. @throws Refusal */
  stackFor(container: Container, undo: DisposableStack): Stack {
    const { host } = this.#engine
    const { NetworkMode = '', ExtraHosts, Sysctls } = container.hostConfig
    const tuned = Object.keys(Sysctls ?? {}).find((name) => name.startsWith('net.'))
    if (NetworkMode === 'host' && tuned !== undefined)
      throw new Refusal(500, `sysctl "${tuned}" not allowed in host network namespace`)
    if (NetworkMode === 'host') return host.stack
    if (NetworkMode.startsWith('container:')) {
      const { id, run } = this.#engine.container(NetworkMode.slice('container:'.length))
      if (run === null) throw new Refusal(409, `cannot join network of a non running container: ${id}`)
      return run.stack
    }
    const stack = new Stack(host)
    stack.hasDefaultRoute = false
    stack.lookUp = (name) => {
      const extra = (ExtraHosts as string[] | undefined)
        ?.find((line) => line.startsWith(`${name}:`))
        ?.slice(name.length + 1)
      if (extra === undefined) return this.#addressesOf(name, container)
      return [extra === 'host-gateway' ? (this.get('bridge').IPAM.Config[0] as Pool).Gateway : extra]
    }
    host.containerStacks.add(stack)
    undo.defer(() => {
      for (const name of container.attachments.keys()) this.leave(container, name, stack)
      host.containerStacks.delete(stack)
    })
    for (const name of container.attachments.keys()) this.join(container, name, stack)
    return stack
  }

  /** Gives a container its address in a network to which it is attached. @throws Refusal */
  join(container: Container, name: string, stack: Stack): void {
    const network = this.get(name)
    const [pool] = network.IPAM.Config
    const attachment = container.attachments.get(name) as Attachment
    if (pool === undefined) return
    const taken = [
      pool.Gateway,
      ...Object.values(pool.AuxiliaryAddresses ?? {}),
      ...this.membersOf(name).map(({ address }) => address),
    ]
    const address = attachment.settings.IPAMConfig?.IPv4Address || freeAddress(pool, taken)
    if (taken.includes(address)) throw new Refusal(403, 'Address already in use')
    if (!contains(pool.Subnet, address))
      throw new Refusal(
        400,
        `Invalid address ${address}: It does not belong to any of this network's subnets`,
      )
    attachment.address = address
    stack.addresses.set(address, { device: `eth${stack.addresses.size}`, prefix: bitsOf(pool.Subnet) })
    stack.hasDefaultRoute ||= !network.Internal
    this.#tell(network, 'connect', { container: container.id })
  }

  /** Takes the address of a container in a network back. */
  leave(container: Container, name: string, stack: Stack): void {
    const attachment = container.attachments.get(name)
    if (!attachment?.address) return
    stack.addresses.delete(attachment.address)
    attachment.address = ''
    this.#tell(this.get(name), 'disconnect', { container: container.id })
  }

  /** The first network that knows a name answers. The default network knows none. */
  #addressesOf(name: string, asker: Container): string[] {
    const answers = [...asker.attachments.keys()]
      .filter((network) => network !== 'bridge')
      .map((network) =>
        this.membersOf(network)
          .filter(({ container, settings }) =>
            [container.name, container.id.slice(0, 12), ...(settings.Aliases ?? [])].includes(name),
          )
          .map(({ address }) => address),
      )
    return answers.find((addresses) => addresses.length > 0) ?? []
  }

  #add(request: Docker.NetworkCreateOptions & { readonly Driver: string }, Subnet = ''): Network {
    const { Name, Driver, Internal = false, Options, Labels, IPAM } = request
    const given: Partial<Pool> = IPAM?.Config?.[0] ?? {}
    const pool = { ...given, Subnet, Gateway: given.Gateway || freeAddress({ ...given, Subnet }, []) }
    const network: Network = {
      ...{ Name, Id: this.#engine.host.world.hex(64), Created: this.#engine.now(), Driver, Internal },
      IPAM: { Driver: 'default', Config: Driver === 'bridge' ? [pool] : [] },
      Options: Options ?? {},
      Labels: Labels ?? {},
    }
    this.all.set(Name, network)
    return network
  }

  #raise({ Id, IPAM, Options }: Network): void {
    const device = Options[BRIDGE_NAME] ?? `br-${Id.slice(0, 12)}`
    for (const { Subnet, Gateway } of IPAM.Config)
      this.#engine.host.stack.addresses.set(Gateway, { device, prefix: bitsOf(Subnet) })
  }

  #tell({ Id, Name, Driver }: Network, action: string, details: Labels = {}): void {
    this.#engine.emit('network', action, Id, { ...details, name: Name, type: Driver })
  }
}

function freeAddress(
  { Subnet, IPRange }: Pick<Pool, 'Subnet' | 'IPRange'>,
  taken: readonly string[],
): string {
  const [whole, range] = [spanOf(Subnet), spanOf(IPRange || Subnet)]
  for (let at = Math.max(range.first, whole.first + 1); at < Math.min(range.end, whole.end - 1); at++)
    if (!taken.includes(toText(at))) return toText(at)
  throw new Refusal(404, "no available IPv4 addresses on this network's address pools")
}
