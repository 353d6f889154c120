import { fullNameOf, parseName } from '../../../../providers/projects/model/image-names.ts'
import type { Engine } from './engine.ts'
import { type Built, digestOf, type ImageFile } from './image.ts'
import { Refusal } from './requests.ts'

/** An image that an engine has. */
export interface StoredImage extends Built {
  readonly id: string
  readonly details: ImageFile
}

/** Writes a name as the engine shows it, such as `web:latest` for `docker.io/library/web`. A digest overrules a tag. @throws Refusal */
export function shortName(name: string): string {
  const parts = parseName(name)
  if (parts === null) throw new Refusal(400, 'invalid reference format')
  return fullNameOf({ ...parts, ...(parts.digest && { tag: null }) }).replace(/^docker\.io\/(library\/)?/, '')
}

/** A short name without its tag or digest. */
export function repositoryIn(name: string): string {
  return name.replace(/@.*|:[^:/]+$/, '')
}

/** Whether a name has a tag, and no digest. */
export function isTag(name: string): boolean {
  return !name.includes('@')
}

/** The classic image store. */
export class Images {
  readonly #engine: Engine
  readonly #images = new Map<string, StoredImage>()
  /** By short name, with a tag or a digest. */
  readonly #names = new Map<string, StoredImage>()

  constructor(engine: Engine) {
    this.#engine = engine
  }

  /** The maps that hold all its records. */
  get records(): Map<string, unknown>[] {
    return [this.#images, this.#names]
  }

  /** The newest first. */
  all(): StoredImage[] {
    return [...this.#images.values()].reverse()
  }

  /** Finds an image by a name, its id or the beginning of that. */
  find(name: string): StoredImage | undefined {
    const hex = /^(?:sha256:)?([0-9a-f]{12,64})$/.exec(name)?.[1]
    if (hex === undefined) return this.#names.get(shortName(name))
    return this.all().find(({ id }) => id.startsWith(`sha256:${hex}`))
  }

  /** @throws Refusal if there is none */
  get(name: string): StoredImage {
    const found = this.find(name)
    if (found === undefined) throw new Refusal(404, `No such image: ${shortName(name)}`)
    return found
  }

  namesOf(image: StoredImage): string[] {
    return [...this.#names].flatMap(([name, each]) => (each === image ? name : [])).sort()
  }

  /** Returns the last of these layers, if an image has them all as its lowest ones. */
  layer(digests: readonly string[]): string | undefined {
    const has = ({ details }: StoredImage): boolean =>
      digests.every((digest, at) => details.rootfs.diff_ids[at] === digest)
    return this.all().find(has)?.layers[digests.length - 1]
  }

  /** Stores an image, and takes these names away from any other. */
  add(built: Built, names: readonly string[]): StoredImage {
    this.#engine.commit()
    const id = digestOf(built.file)
    const image = this.#images.getOrInsert(id, { ...built, id, details: JSON.parse(built.file) })
    for (const name of names) this.#names.set(shortName(name), image)
    return image
  }

  /** Takes a name away, or all names for an id. The image goes with its last name. @throws Refusal if a container needs it */
  remove(given: string, isForced: boolean): void {
    const image = this.get(given)
    const all = this.namesOf(image)
    const isId = image.id.replace('sha256:', '').startsWith(given.replace('sha256:', ''))
    const isSingle = all.filter(isTag).length <= 1 && new Set(all.map(repositoryIn)).size <= 1
    const users = [...this.#engine.containers.values()].filter((container) => container.image === image)
    const conflict = (why: string): Refusal => new Refusal(409, `conflict: unable to remove ${given}: ${why}`)
    if (isId && !isSingle && !isForced) throw conflict('image is referenced in multiple repositories')
    if ((isSingle && !isForced && users.length > 0) || (isId && users.some(({ isUp }) => isUp)))
      throw conflict(`container ${users[0]?.id.slice(0, 12)} is using its referenced image`)
    for (const name of isId ? all : this.#goingWith(shortName(given), all)) {
      this.#names.delete(name)
      this.#engine.emit('image', 'untag', image.id, { name })
    }
    if (this.namesOf(image).length > 0 || users.some(({ isUp }) => isUp)) return
    this.#images.delete(image.id)
    this.#engine.emit('image', 'delete', image.id)
  }

  /** The digests of a repository go with its last tag. */
  #goingWith(name: string, all: readonly string[]): readonly string[] {
    const related = all.filter((each) => repositoryIn(each) === repositoryIn(name))
    return isTag(name) && related.filter(isTag).length === 1 ? related : [name]
  }
}
