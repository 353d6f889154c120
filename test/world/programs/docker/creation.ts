import { setTimeout as sleep } from 'node:timers/promises'
import type Docker from 'dockerode'
import { Container } from './container.ts'
import { checkFields, configOf, hostConfigOf } from './definition.ts'
import type { Engine } from './engine.ts'
import { unpack } from './image.ts'
import { mountPointsOf, populate } from './mount-points.ts'
import { demandKnown, Refusal } from './requests.ts'
import { removeTree } from './trees.ts'

const CREATION_MS = 40

/** Creates a container with its files and volumes. @throws Refusal */
export async function create(
  engine: Engine,
  name: string,
  request: Docker.ContainerCreateOptions,
): Promise<Container> {
  const { host } = engine
  checkFields(host.world, request)
  await sleep(CREATION_MS)
  const id = host.world.hex(64)
  const image = engine.images.get(request.Image ?? '')
  const hostConfig = hostConfigOf(request)
  const [, owner] = /^container:(.+)/.exec(hostConfig.NetworkMode ?? '') ?? []
  const joined = owner === undefined ? undefined : engine.find(owner)
  if (joined !== undefined) hostConfig.NetworkMode = `container:${joined.id}`
  const Hostname = request.Hostname || (hostConfig.NetworkMode === 'host' ? host.name : id.slice(0, 12))
  const config = configOf({ ...request, Hostname }, image.details.config)
  const container = new Container(engine, {
    id,
    name: name || `unnamed_${id.slice(0, 6)}`,
    image,
    config,
    hostConfig,
  })
  demandFreeName(engine, container.name)
  attachAll(engine, container, request.NetworkingConfig?.EndpointsConfig ?? {})
  container.mountPoints = mountPointsOf(engine, config, hostConfig)
  try {
    unpack(host, image, `${container.folder}/root`)
    const files = {
      hostname: `${Hostname}\n`,
      hosts: '127.0.0.1 localhost\n',
      'resolv.conf': 'nameserver 127.0.0.11\n',
    }
    for (const [file, text] of Object.entries(files)) host.writeFile(`${container.folder}/${file}`, text)
    populate(engine, container.mountPoints, `${container.folder}/root`)
    engine.commit()
  } catch (error) {
    removeTree(host.files, container.folder)
    throw error
  }
  engine.containers.set(id, container)
  engine.tell(container, 'create')
  return container
}

/** @throws Refusal if a container has this name */
export function demandFreeName({ containers }: Engine, name: string): void {
  const other = [...containers.values()].find((container) => container.name === name)
  if (other === undefined) return
  const remedy = 'You have to remove (or rename) that container to be able to reuse that name.'
  throw new Refusal(
    409,
    `Conflict. The container name "/${name}" is already in use by container "${other.id}". ${remedy}`,
  )
}

/** Notes that a container belongs into a network. */
export function attach(
  { host }: Engine,
  container: Container,
  network: string,
  settings: Docker.EndpointSettings,
): void {
  demandKnown(host.world, 'an endpoint', settings, 'Aliases Links IPAMConfig')
  container.attachments.set(network, { settings, address: '' })
}

function attachAll(engine: Engine, container: Container, endpoints: Docker.EndpointsConfig): void {
  const { NetworkMode: mode = '' } = container.hostConfig
  const names = Object.keys(endpoints)
  if (names.length > 1)
    throw new Refusal(400, `Container cannot be connected to network endpoints: ${names.join(', ')}`)
  if (mode.startsWith('container:') || container.config.NetworkDisabled) return
  const [name = mode === 'default' ? 'bridge' : mode] = names
  attach(engine, container, engine.networks.find(name)?.Name ?? name, endpoints[name] ?? {})
}
