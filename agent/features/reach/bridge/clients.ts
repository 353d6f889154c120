import type { Translation } from '../../../../providers/docker/catalog/translate.ts'
import type { ContainerFate } from '../../../../providers/docker/source.ts'
import { namesService } from '../../../../providers/reach/wishes.ts'
import { roleWishOf } from '../../../../providers/roles/wish.ts'
import type { Poll } from '../../../../providers/traefik/polls/polls.ts'
import type { Clock } from '../../../../runtime/clock.ts'

interface ClientsCollaborators {
  /** The containers of this host. The list stays the same object until one of them changes. */
  readonly fates: () => readonly Pick<ContainerFate, 'translation'>[]
  readonly polls: () => readonly Poll[]
  readonly isAccessOff: () => boolean
  readonly clock: Pick<Clock, 'wall'>
}

/** The running containers that share one address. The first owns the network. */
type Sharers = readonly [Translation, ...Translation[]]

/** A Traefik that has not polled for this long may have left its address to another container. */
const POLLING_MS = 30_000

/** Tells by the address of a container in a bridge network which services it may reach through the agent. */
export class BridgeClients {
  readonly #with: ClientsCollaborators
  readonly #known = new WeakMap<object, ReadonlyMap<string, Sharers>>()

  constructor(collaborators: ClientsCollaborators) {
    this.#with = collaborators
  }

  /** Whether the client at this address is a Traefik, a member of the service's replica set, or has a label that names the service. */
  mayUse(address: string, service: string): boolean {
    const sharers = this.#byAddress().get(address)
    return sharers?.some((each) => isEntitled(each, service)) || this.#pollsRoutes(address, sharers?.[0])
  }

  /** The name of the container at this address; undefined if the agent knows none. */
  nameAt(address: string): string | undefined {
    return this.#byAddress().get(address)?.[0].container.name
  }

  /** The names of the containers that may not use all of these services. The service of a container itself does not count. */
  outsiders(services: readonly string[]): readonly string[] {
    const names = [...this.#byAddress()].flatMap(([address, [{ container, service: own }]]) =>
      services.some((service) => service !== own?.name && !this.mayUse(address, service))
        ? container.name
        : [],
    )
    return [...new Set(names)]
  }

  /** Recognises a Traefik whose image does not show what it is, or whose engine the agent does not follow. */
  #pollsRoutes(address: string, owner: Translation | undefined): boolean {
    const { polls, isAccessOff, clock } = this.#with
    const sinceMs = Math.max(clock.wall() - POLLING_MS, Date.parse(owner?.container.startedAt ?? '') || 0)
    return polls().some(
      (poll) =>
        poll.address.replace(/^::ffff:/, '') === address &&
        Date.parse(poll.time) >= sinceMs &&
        // Without access control, whoever reaches the API could change the setting anyway.
        (poll.token === 'valid' || (poll.status === 200 && isAccessOff())),
    )
  }

  #byAddress(): ReadonlyMap<string, Sharers> {
    const fates = this.#with.fates()
    return this.#known.getOrInsertComputed(fates, () => {
      const running = fates.flatMap(({ translation }) =>
        translation.container.state === 'running' ? translation : [],
      )
      const byMode = Map.groupBy(running, ({ container }) => container.networkMode)
      const byAddress = new Map<string, Sharers>()
      for (const owner of running) {
        const { id, name, networks, networkMode } = owner.container
        if (networkMode.startsWith('container:')) continue
        const guests = [id, name].flatMap((each) => byMode.get(`container:${each}`) ?? [])
        for (const { ipv4 } of networks) if (ipv4 !== '') byAddress.set(ipv4, [owner, ...guests])
      }
      return byAddress
    })
  }
}

function isEntitled({ container, service: own }: Translation, service: string): boolean {
  if (container.traefik !== undefined) return true
  if (own?.name === service && roleWishOf(own).database !== null) return true
  return namesService(container.labels, service)
}
