import type { Catalog, CatalogInstance } from '../catalog/types.ts'

/** The instances of a service with a certain tag. */
interface Found {
  readonly healthy: readonly CatalogInstance[]
  /** In any state. */
  readonly all: readonly CatalogInstance[]
  /** No instance has the tag, but one has a tag that ends with it after a dot. */
  readonly aboveTag: boolean
}

const NONE: Found = { healthy: [], all: [], aboveTag: false }

/**
 * Chooses instances by service and tag. A choice is cached until the service changes: until then the catalog returns the same
 * list, which is the key of the cache. Only choices that found something are cached, so there are at most as many as tags.
 */
export class InstanceChooser {
  readonly #catalog: Catalog
  readonly #onlyPassing: boolean
  #kept = new WeakMap<readonly CatalogInstance[], Map<string, Found>>()

  constructor(catalog: Catalog, onlyPassing: boolean) {
    this.#catalog = catalog
    this.#onlyPassing = onlyPassing
  }

  /** Takes both names in lower case; tag "" means any. Services whose names differ only in case are merged, since DNS ignores case. */
  choose(service: string, tag: string): Found {
    const found = this.#catalog
      .spellings('service', service)
      .map((name) => this.#chosen(this.#catalog.instances(name), tag))
    if (found.length <= 1) return found[0] ?? NONE
    return {
      healthy: found.flatMap(({ healthy }) => healthy),
      all: found.flatMap(({ all }) => all),
      aboveTag: found.some(({ aboveTag }) => aboveTag),
    }
  }

  #chosen(instances: readonly CatalogInstance[], tag: string): Found {
    const kept = this.#kept.get(instances)?.get(tag)
    if (kept !== undefined) return kept
    const all = tag === '' ? instances : instances.filter((instance) => hasTag(instance, tag))
    const found: Found = {
      all,
      healthy: all.filter(
        ({ status }) => status === 'passing' || (status === 'warning' && !this.#onlyPassing),
      ),
      aboveTag: all.length === 0 && instances.some((instance) => hasTagBelow(instance, tag)),
    }
    if (all.length > 0) {
      const choices = this.#kept.get(instances) ?? new Map<string, Found>()
      this.#kept.set(instances, choices.set(tag, found))
    }
    return found
  }
}

/** Whether an instance has a tag, regardless of case as in DNS. `tag` must be in lower case. */
export function hasTag({ service }: CatalogInstance, tag: string): boolean {
  return service.tags.some((other) => other.toLowerCase() === tag)
}

function hasTagBelow({ service }: CatalogInstance, tag: string): boolean {
  return service.tags.some((other) => other.toLowerCase().endsWith(`.${tag}`))
}
