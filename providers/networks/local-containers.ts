import type Docker from 'dockerode'
import type { Shares } from '../docker/catalog/shares.ts'
import type { Container } from '../docker/engine/container.ts'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import type { DockerSource } from '../docker/source.ts'
import { addressIn } from './engine-networks.ts'
import type { HostState } from './host-state.ts'
import { LINK_LABEL } from './link-containers.ts'
import type { LocalMember, NetworkEndpoint } from './table.ts'

/** The containers of this host, as the agent follows them. */
export interface ContainerFacts {
  readonly engine: Pick<DockerEngine, 'use' | 'connect'>
  readonly source: Pick<DockerSource, 'fates' | 'standing' | 'onChange'>
  readonly shares: Pick<Shares, 'of' | 'onChange'>
}

/** A container of this host in one cluster network. */
export interface Attachment {
  readonly id: string
  readonly endpoint: NetworkEndpoint
  readonly member: LocalMember
}

/** The part of an inspection that `Container` lacks. */
interface Details {
  readonly hostnames: readonly string[]
  readonly hasOwnDns: boolean
  readonly networks: Docker.ContainerInspectInfo['NetworkSettings']['Networks']
}

/** Finds the containers of this host that are in cluster networks. It inspects a container again only when that has changed. */
export class LocalContainers {
  readonly #with: ContainerFacts
  readonly #state: HostState
  #details: ReadonlyMap<string, Details> = new Map()
  #found: readonly (readonly [Container, Details])[] | null = null

  constructor(facts: ContainerFacts, state: HostState) {
    this.#with = facts
    this.#state = state
  }

  /** Reads what has changed. While the engine is away the last result stays, because containers may outlast it. @throws DockerError */
  async refresh(signal: AbortSignal): Promise<void> {
    const { source } = this.#with
    if (!source.standing.connected) return
    const [all, found] = [new Map<string, Details>(), [] as [Container, Details][]]
    for (const container of source.fates().map(({ translation }) => translation.container)) {
      const { id, state, startedAt, networks, labels } = container
      if (LINK_LABEL in labels || !networks.some(({ name }) => this.#state.heldNamed(name))) continue
      const key = JSON.stringify([id, state, startedAt, networks])
      const details = this.#details.get(key) ?? (await this.#inspect(id, signal))
      if (details === null) continue
      all.set(key, details)
      found.push([container, details])
    }
    this.#details = all
    this.#found = found
  }

  /** Returns null until the containers have been read. */
  attachments(): Attachment[] | null {
    return this.#found?.flatMap(([container, details]) => this.#attachmentsOf(container, details)) ?? null
  }

  #attachmentsOf(container: Container, { hostnames, hasOwnDns, networks }: Details): Attachment[] {
    const all = Object.entries(networks)
    const shared = all.filter(([name]) => this.#state.heldNamed(name))
    // Docker 26 and later report no gateway in an internal network, and only they refuse outside names there.
    const hasWayOut = all.some(
      ([name, { Gateway }]) =>
        !(this.#state.heldNamed(name)?.isInternal ?? (Gateway === '' && container.state === 'running')),
    )
    const links = [...new Set(shared.flatMap(([, { Links }]): string[] => Links ?? []))].map((link) =>
      link.toLowerCase().split(':'),
    )
    const visible = {
      networks: shared.map(([name]) => name),
      resolvesOutside: hasWayOut && !hasOwnDns,
      ...(links.length > 0 && { links }),
    }
    return shared.flatMap(([network, settings]) => {
      const address = addressIn(settings)
      if (address === '') return []
      const { record = '', identity = '' } =
        this.#state.now.book.find((each) => each.address === address) ?? {}
      const given: string[] = [container.name, ...(settings.Aliases ?? []), ...hostnames]
      const names = [...new Set(given.map((name) => name.toLowerCase()))]
      return {
        id: container.id,
        endpoint: { network, address, state: this.#stateOf(container), names, record, identity },
        member: { address, mac: settings.IPAddress ? settings.MacAddress : '', identity, ...visible },
      }
    })
  }

  #stateOf({ id, state, health }: Container): NetworkEndpoint['state'] {
    if (state !== 'running') return state === 'paused' ? 'running' : 'stopped'
    return (health?.status ?? 'healthy') === 'healthy' && this.#with.shares.of(id) !== 'none'
      ? 'ready'
      : 'running'
  }

  async #inspect(id: string, signal: AbortSignal): Promise<Details | null> {
    const found = await this.#with.engine.use(signal, (client, abortSignal) =>
      client.getContainer(id).inspect({ abortSignal }).catch(unlessStatus(404)),
    )
    if (found === null) return null
    const { Hostname, Domainname } = found.Config
    return {
      hostnames: Domainname ? [Hostname, `${Hostname}.${Domainname}`] : [Hostname],
      hasOwnDns: (found.HostConfig.Dns?.length ?? 0) > 1,
      networks: found.NetworkSettings.Networks,
    }
  }
}
