import type { CatalogInstance, ServiceMap } from '../../../discovery/catalog/types.ts'
import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { RenderOptions } from '../document/render.ts'
import { type Contribution, contributionOf } from '../instance/contribution.ts'
import { type ContributionChanges, identity } from './changes.ts'
import { type Remembered, standIns } from './remembered.ts'

/** Reading the labels of an instance takes about 0.1 ms. */
export const STEP_INSTANCES = 4

/** Reads the labels of each instance once, for one set of options. */
export class ContributionCache {
  readonly options: RenderOptions
  readonly #read = new WeakMap<CatalogInstance, Contribution>()

  constructor(options: RenderOptions) {
    this.options = options
  }

  of(instance: CatalogInstance): Contribution {
    return this.#read.getOrInsertComputed(instance, () => contributionOf(instance, this.options))
  }
}

/** What the document is made from. */
export interface DocumentSources {
  readonly labels: ContributionCache
  readonly services: ServiceMap
  /** Services whose routers outlive their instances. `version` changes whenever `remembered` does. */
  readonly memory: { readonly version: number; readonly remembered: ReadonlyMap<string, Remembered> }
}

/** Turns what has changed in the catalog and in the memory of routes into changes of contributions. */
export class LabelReader {
  #last: DocumentSources | null = null
  readonly #byService = new Map<string, readonly Contribution[]>()
  /** The services that have only stand-ins. */
  readonly #gone = new Map<string, Remembered>()

  /** Whether these are the sources of the last `read`. */
  hasRead({ labels, services, memory }: DocumentSources): boolean {
    const last = this.#last
    return last?.labels === labels && last.services === services && last.memory.version === memory.version
  }

  *read(sources: DocumentSources): Steps<ContributionChanges> {
    const { labels, services, memory } = sources
    const last = this.#last?.labels === labels ? this.#last : null
    this.#last = sources
    const names = new Set<string>(last === null ? this.#byService.keys() : [])
    yield* visiting(services.changesSince(last?.services ?? new ImmutableMap()), ([name]) => names.add(name))
    // The memory changes with each service that it notes, but the document uses only those that are gone.
    if (last?.memory.version !== memory.version) {
      for (const name of this.#gone.keys()) if (!memory.remembered.has(name)) names.add(name)
      for (const [name, each] of memory.remembered) {
        const isPresent = this.#byService.has(name) && !this.#gone.has(name)
        if (!isPresent && this.#gone.get(name) !== each) names.add(name)
      }
    }
    // An id may pass from one service to another, so all that ends comes first.
    const changes = new Map<string, Contribution | undefined>()
    yield* visiting(names, (name) => {
      for (const each of this.#byService.get(name) ?? []) changes.set(identity(each), undefined)
    })
    let count = 0
    for (const name of names) {
      const present = services.get(name)
      const gone = present === undefined ? memory.remembered.get(name) : undefined
      const contributions: Contribution[] = []
      for (const instance of present ?? (gone === undefined ? [] : standIns(gone))) {
        const each = gone === undefined ? labels.of(instance) : standingIn(instance, labels.options)
        contributions.push(each)
        changes.set(identity(each), each)
        if (++count % STEP_INSTANCES === 0) yield
      }
      if (contributions.length === 0) this.#byService.delete(name)
      // The copy has no spare room.
      else this.#byService.set(name, contributions.slice())
      if (gone === undefined) this.#gone.delete(name)
      else this.#gone.set(name, gone)
    }
    return changes
  }
}

/** The contribution of a stand-in. It has no server, and its problems are not reported. */
export function standingIn(instance: CatalogInstance, options: RenderOptions): Contribution {
  return {
    ...contributionOf(instance, options, true),
    excluded: 'it is gone; its routers stay for a while',
    gone: true,
  }
}
