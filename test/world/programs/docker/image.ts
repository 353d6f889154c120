import { hash } from 'node:crypto'
import type { Host } from '../../kernel/host.ts'
import type { Program } from '../../kernel/process.ts'
import type { World } from '../../kernel/world.ts'
import type { Config } from './definition.ts'

/** An image, as a scene defines it. All paths are absolute. */
export interface Image {
  /** It gives the lower layers, and the fields of `config` that this one lacks. */
  readonly base?: Image
  readonly files?: Readonly<Record<string, string>>
  readonly programs?: Readonly<Record<string, Program>>
  /** Folders that are empty or have another owner. A new volume takes over the owner and the mode. */
  readonly folders?: Readonly<Record<string, { uid?: number; gid?: number; mode?: number }>>
  readonly config?: Partial<Config>
}

/** The configuration of an image, in the format of OCI. */
export interface ImageFile {
  readonly architecture: string
  readonly os: string
  readonly created: string
  readonly config: Partial<Config>
  readonly rootfs: { readonly type: 'layers'; readonly diff_ids: readonly string[] }
}

/** An image in the form that engines and registries exchange. A layer is JSON, since nobody else opens one. */
export interface Built {
  /** An `ImageFile`. Its digest is the id of the image. */
  readonly file: string
  /** The lowest first. */
  readonly layers: readonly string[]
}

type Layer = Pick<Image, 'files' | 'folders'> & { readonly programs: Readonly<Record<string, number>> }

/** A layer names a program by its place in this list of its world. */
const PROGRAMS = new WeakMap<World, Program[]>()

/** The digest by which a registry names a text. */
export function digestOf(text: string): string {
  return `sha256:${hash('sha256', text)}`
}

/** Builds an image. Equal definitions give the same id. */
export function build(world: World, image: Image): Built {
  const known = PROGRAMS.getOrInsert(world, [])
  const numberOf = (program: Program): number =>
    known.includes(program) ? known.indexOf(program) : known.push(program) - 1
  const lineOf = (each: Image): Image[] => [...(each.base ? lineOf(each.base) : []), each]
  const layers = lineOf(image).map(({ files, folders, programs = {} }) => {
    const numbers = Object.entries(programs).map(([path, program]) => [path, numberOf(program)])
    return JSON.stringify({ files, folders, programs: Object.fromEntries(numbers) })
  })
  const config = Object.assign({}, ...lineOf(image).map((each) => each.config))
  return fromLayers(layers, config, new Date(world.beganMs).toISOString())
}

/** Makes an image of layers that `build` has made. */
export function fromLayers(layers: readonly string[], config: Partial<Config>, created: string): Built {
  const rootfs = { type: 'layers', diff_ids: layers.map(digestOf) } as const
  const file: ImageFile = { architecture: 'amd64', os: 'linux', created, config, rootfs }
  return { file: JSON.stringify(file), layers }
}

/** Writes and syncs the files of an image below a folder of a host. */
export function unpack(host: Host, { layers }: Built, root: string): void {
  host.makeFolder(root)
  for (const layer of layers) {
    const { files = {}, folders = {}, programs }: Layer = JSON.parse(layer)
    for (const [path, fields] of Object.entries(folders)) Object.assign(host.makeFolder(root + path), fields)
    for (const [path, content] of Object.entries(files)) host.writeFile(root + path, content)
    for (const [path, number] of Object.entries(programs))
      host.install(root + path, PROGRAMS.get(host.world)?.[number] as Program)
  }
}
