import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { DOCKER_HUB, parseName } from '../../../../providers/projects/model/image-names.ts'
import type { Host } from '../../kernel/host.ts'
import type { World } from '../../kernel/world.ts'
import { build, digestOf, type Image } from './image.ts'

/** Every engine has it as its mirror of Docker Hub. */
export const REGISTRY = 'registry.test'
export const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json'

/** The parts of an image, by their digests. */
export interface Manifest {
  readonly config: { readonly digest: string }
  readonly layers: readonly { readonly digest: string }[]
}

const REGISTRIES = new WeakMap<World, Registry>()

/** Returns the registry of a world. The first call adds its host. */
export function registryOf(world: World): Registry {
  return REGISTRIES.getOrInsertComputed(world, () => new Registry(world))
}

/** A host that serves the images of Docker Hub, so that a scene names them like `web:1`. It knows no logins. */
export class Registry {
  /** A cut spares it unless it is named. */
  readonly host: Host
  /** By path, such as `/v2/library/web/manifests/1`. */
  readonly #served = new Map<string, string>()

  constructor(world: World) {
    this.host = world.addHost('registry', { isVisitor: true })
    world.network.names.set(REGISTRY, [this.host.address])
    this.host.atBoot.push(() => {
      // It listens at once, so that a pull may follow the first push.
      const process = this.host.start(['registry'], () => new Promise(() => {}))
      process.enter(() => createServer((request, response) => this.#answer(request, response)).listen(80))
    })
    this.host.boot()
  }

  /** Publishes an image, or moves a tag to it, and returns its digest. The former image stays under its digest. */
  push(name: string, image: Image): string {
    const { world } = this.host
    const parts = parseName(name)
    if (parts?.registry !== DOCKER_HUB) return world.refuse(`the registry of ${name}`)
    const store = (kind: string, text: string, key = digestOf(text)): { digest: string } => {
      this.#served.set(`/v2/${parts.path}/${kind}/${key}`, text)
      return { digest: digestOf(text) }
    }
    const { file, layers } = build(world, image)
    const manifest: Manifest = {
      config: store('blobs', file),
      layers: layers.map((each) => store('blobs', each)),
    }
    store('manifests', JSON.stringify(manifest), parts.tag ?? 'latest')
    return store('manifests', JSON.stringify(manifest)).digest
  }

  #answer({ url = '' }: IncomingMessage, response: ServerResponse): void {
    const text = url === '/v2/' ? '{}' : this.#served.get(url)
    if (text === undefined) response.writeHead(404).end()
    else response.writeHead(200, { 'docker-content-digest': digestOf(text) }).end(text)
  }
}
