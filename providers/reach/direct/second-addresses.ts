/*
 * Docker gives the address of a container that has ended to the next one that starts, and a route outlives a dead agent. So Traefik gets
 * a second address of the container instead. Docker does not know that address, and it ends with the container's network namespace.
 */

import { join } from 'node:path'
import type Docker from 'dockerode'
import { bitsOf, contains } from '../../../runtime/ipv4-subnets.ts'
import { placeAnswers } from '../../../runtime/takes-connections.ts'
import type { Container } from '../../docker/engine/container.ts'
import type { DockerEngine } from '../../docker/engine/docker-engine.ts'
import { HelperContainers } from '../../helpers/containers.ts'
import { hostPrograms, hostProgramsProblem } from '../../helpers/host-programs.ts'
import { OneOffHelpers, type OneOffSpec, oneOffName } from '../../helpers/one-off.ts'
import { ReachError } from '../errors.ts'
import { AddressBook } from './address-book.ts'

/** One run of a container, with its networks. */
export type ContainerRun = Pick<Container, 'id' | 'startedAt' | 'networks'>

/** The second address of a container in one network. */
export interface SecondAddress {
  readonly container: string
  /** The address that Docker has given it. */
  readonly first: string
  readonly address: string
  readonly prefixBits: number
}

/** The value is the node's name. */
const LABEL = 'io.constellation.address'
/** Docker counts up from the beginning of a subnet, and needs over 120 containers to reach the upper half of this one. */
const PREFIX_BITS_MAX = 24
/** An address at which nobody answers for this long is free. */
const SILENT_MS = 1000
/** Any port will do, since a refusal is an answer too. This one is for discarding. */
const ASKED_PORT = 9
const CANDIDATES_MAX = 4
const BRIDGE_NAME = 'com.docker.network.bridge.name'
const ADD = 'set -- "$2" $(ip -o -4 address show to "$1") && ip address replace "$1" dev "$3"'

/** Chooses second addresses, and adds them with a helper container. All methods throw DockerError. */
export class SecondAddresses {
  readonly #engine: Pick<DockerEngine, 'use' | 'connect'>
  readonly #containers: HelperContainers
  readonly #helpers: OneOffHelpers
  readonly #book: AddressBook
  /** By run, the choices that are under way. The ports of a container ask together. */
  readonly #choosing = new Map<string, Promise<string>>()

  constructor(
    { node, dataDir }: { readonly node: string; readonly dataDir: string },
    engine: Pick<DockerEngine, 'use' | 'connect'>,
  ) {
    this.#engine = engine
    this.#containers = new HelperContainers(engine)
    this.#helpers = new OneOffHelpers({ label: LABEL, owner: node }, this.#containers)
    this.#book = new AddressBook(join(dataDir, 'second-addresses.json'))
  }

  /**
   * Returns the second address for the container that has the address `first`. A later run of the agent returns the same.
   * @param running returns all running containers of this host
   * @throws ReachError `RCH_UNKNOWN` if it can have none; errors of the file system
   */
  async choose(
    first: string,
    running: () => readonly ContainerRun[],
    signal: AbortSignal,
  ): Promise<SecondAddress> {
    const owner = running().find(({ networks }) => networks.some(({ ipv4 }) => ipv4 === first))
    const name = owner?.networks.find(({ ipv4 }) => ipv4 === first)?.name
    if (owner === undefined || name === undefined) throw impossible('it has no IPv4 address of its own')
    if (running().some(({ networks }) => networks.some((each) => each.name === name && each.isFixed)))
      throw impossible(`its network "${name}" has fixed addresses`)
    const networks = await this.#containers.call(signal, (docker, abortSignal) =>
      docker.listNetworks({ abortSignal }),
    )
    const network = networks.find(({ Name }) => Name === name)
    if (network === undefined) throw impossible(`its network "${name}" has gone`)
    const [run, subnet] = [runName(owner, first), subnetWithRoom(network, first)]
    const address = await this.#choosing.getOrInsertComputed(run, () =>
      this.#addressFor(run, subnet, running).finally(() => this.#choosing.delete(run)),
    )
    return { container: owner.id, first, address, prefixBits: bitsOf(subnet) }
  }

  /** Adds the address to the container's interface, unless that has it. @throws ReachError `RCH_UNKNOWN` if that fails */
  async add({ container, first, address, prefixBits }: SecondAddress, signal: AbortSignal): Promise<void> {
    const problem = await hostProgramsProblem(this.#engine, signal)
    if (problem !== null) throw impossible(problem)
    const spec: OneOffSpec = {
      lifetime: 'one-off',
      entrypoint: ['sh', '-c', ADD, 'sh', `${first}/32`, `${address}/${prefixBits}`],
      ...hostPrograms({ paths: [], libraries: [] }),
      network: `container:${container}`,
      capabilities: ['NET_ADMIN'],
    }
    const { StatusCode } = await this.#helpers.use(oneOffName('address'), spec, signal, async (name) => {
      await this.#containers.start(name, signal)
      return this.#containers.call(signal, (docker, abortSignal) =>
        docker.getContainer(name).wait({ abortSignal }),
      )
    })
    if (StatusCode !== 0) throw impossible(`the program "ip" of iproute2 is missing, or has failed`)
  }

  async #addressFor(run: string, subnet: string, running: () => readonly ContainerRun[]): Promise<string> {
    const known = this.#book.addressOf(run)
    if (known !== undefined) return known
    for (let tried = 0; tried < CANDIDATES_MAX; tried++) {
      const all = running().flatMap((each) => each.networks.map(({ ipv4 }) => ({ each, ipv4 })))
      const living = new Set(all.map(({ each, ipv4 }) => runName(each, ipv4)))
      const address = this.#book.assign(run, subnet, living, new Set(all.map(({ ipv4 }) => ipv4)))
      if (address === null) break
      // A container keeps its second address if the file is lost.
      if (!(await placeAnswers({ host: address, port: ASKED_PORT }, AbortSignal.timeout(SILENT_MS)))) {
        await this.#book.save()
        return address
      }
      this.#book.markForeign(address)
    }
    throw impossible(`no address is free in the upper half of ${subnet}`)
  }
}

/** A container that starts again has a new network namespace, and so gets another address. */
function runName({ id, startedAt }: ContainerRun, first: string): string {
  return `${id.slice(0, 12)} ${startedAt} ${first}`
}

/** Returns the subnet of an address, if only Docker hands its addresses out and leaves the upper half free. */
function subnetWithRoom({ Name, Driver, IPAM, Options }: Docker.NetworkInspectInfo, address: string): string {
  const pool = IPAM?.Config?.find(({ Subnet }) => Subnet?.includes('.') && contains(Subnet, address))
  // A range or a bridge with a name may mean that other hosts share the subnet.
  const isShared = Boolean(pool?.IPRange) || (Name !== 'bridge' && Options?.[BRIDGE_NAME] !== undefined)
  if (Driver !== 'bridge' || pool?.Subnet === undefined || isShared)
    throw impossible(`its network "${Name}" may reach beyond this host`)
  if (bitsOf(pool.Subnet) > PREFIX_BITS_MAX)
    throw impossible(`its network "${Name}" is smaller than /${PREFIX_BITS_MAX}`)
  return pool.Subnet
}

function impossible(why: string): ReachError {
  return new ReachError('RCH_UNKNOWN', why)
}
