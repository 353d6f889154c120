import { hash } from 'node:crypto'
import { stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type Docker from 'dockerode'
import type { DockerEngine } from '../docker/engine/docker-engine.ts'
import { unlessStatus } from '../docker/engine/refusals.ts'
import { createFromEmptyImage } from '../guard/containers.ts'
import { EMPTY_IMAGE } from '../helpers/definition.ts'
import { type HelperProgram, ownProgram } from '../helpers/program.ts'
import { linkAddressOf } from './addresses.ts'
import type { HeldNetwork } from './host-state.ts'
import { LINK_ARGUMENT, LINK_FOLDER } from './invocation.ts'

/** Marks a link. Its value is the name of the network. */
export const LINK_LABEL = 'io.constellation.link'
const CHANGE_MS = 60_000

/** The containers of this host's links. Every method throws DockerError. */
export class LinkContainers {
  readonly #engine: Pick<DockerEngine, 'use'>
  #program: HelperProgram | null = null

  constructor(engine: Pick<DockerEngine, 'use'>) {
    this.#engine = engine
  }

  /** Makes the link of a network run, in place of the link of another release. @param folder that of its `LinkSocket` */
  async keep(network: HeldNetwork, folder: string, signal: AbortSignal): Promise<void> {
    this.#program ??= ownProgram(undefined, 'providers/networks', 'discovery/dns')
    const definition = definitionOf(network, folder, this.#program)
    // A running link would not see a folder that was deleted and created again.
    const digest = hash(
      'sha256',
      JSON.stringify([definition, this.#program.revision, (await stat(folder)).ino]),
    )
    const name = `constellation-link-${digest.slice(0, 8)}`
    await this.#use(signal, async (client, abortSignal) => {
      const all = await linksOf(client, network.name, abortSignal)
      const own = all.find(({ Names }) => Names.includes(`/${name}`))
      if (own?.State === 'running') return
      if (own === undefined) await createFromEmptyImage(client, { ...definition, name }, abortSignal)
      // A member of an internal network may have another network, and then asks this link for outside names.
      if (network.isInternal && !own?.NetworkSettings.Networks.bridge)
        await client
          .getNetwork('bridge')
          .connect({ Container: name, abortSignal } as object)
          .catch(unlessStatus(404))
      for (const other of all) if (other !== own) await remove(client, other, abortSignal)
      await client.getContainer(name).start({ abortSignal }).catch(unlessStatus(304))
    })
  }

  remove(network: string, signal: AbortSignal): Promise<void> {
    return this.#use(signal, async (client, abortSignal) => {
      for (const link of await linksOf(client, network, abortSignal)) await remove(client, link, abortSignal)
    })
  }

  #use(
    signal: AbortSignal,
    call: (client: Docker, abortSignal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    return this.#engine.use(signal, call, CHANGE_MS)
  }
}

function linksOf(client: Docker, network: string, abortSignal: AbortSignal): Promise<Docker.ContainerInfo[]> {
  return client.listContainers({ all: true, filters: { label: [`${LINK_LABEL}=${network}`] }, abortSignal })
}

function remove(client: Docker, { Id }: Docker.ContainerInfo, abortSignal: AbortSignal): Promise<unknown> {
  return client
    .getContainer(Id)
    .remove({ force: true, abortSignal } as object)
    .catch(unlessStatus(404, 409))
}

/** A link can write no file, holds no key and has no access to the engine. It is root only because Docker gives others no capabilities. */
function definitionOf(
  network: HeldNetwork,
  folder: string,
  program: HelperProgram,
): Docker.ContainerCreateOptions {
  const bind = (Source: string, Target: string) => ({ Type: 'bind' as const, Source, Target, ReadOnly: true })
  return {
    Image: `${EMPTY_IMAGE.repo}:${EMPTY_IMAGE.tag}`,
    Entrypoint: [...program.command, LINK_ARGUMENT],
    Cmd: [network.subnet, String(network.slice)],
    User: '0:0',
    WorkingDir: '/',
    Env: [
      `LD_LIBRARY_PATH=${[...new Set(program.libraries.map(dirname))].join(':')}`,
      'UV_THREADPOOL_SIZE=1',
    ],
    Labels: { [LINK_LABEL]: network.name, 'constellation.enable': 'false', 'traefik.enable': 'false' },
    NetworkingConfig: {
      EndpointsConfig: { [network.name]: { IPAMConfig: { IPv4Address: linkAddressOf(network) } } },
    },
    HostConfig: {
      Mounts: [
        bind(folder, LINK_FOLDER),
        ...[...program.paths, ...program.libraries].map((path) => bind(path, path)),
      ],
      NetworkMode: network.name,
      // Otherwise the kernel would route between an internal network and the default bridge.
      Sysctls: { 'net.ipv4.ip_forward': '0', 'net.ipv4.ip_unprivileged_port_start': '0' },
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      CapAdd: ['NET_RAW'],
      // SELinux and remapped users would each keep it from the agent's socket.
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      UsernsMode: 'host',
      RestartPolicy: { Name: 'always' },
      LogConfig: { Type: 'json-file', Config: { 'max-size': '1m' } },
      Ulimits: [{ Name: 'nofile', Soft: 1024, Hard: 1024 }],
    },
  }
}
