import { isDeepStrictEqual } from 'node:util'
import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { RenderOptions } from '../document/render.ts'
import { RenderCache } from '../document/render-cache.ts'
import type { Declared } from '../syntax/declared.ts'
import { sameJson } from '../syntax/json.ts'
import { ownName, referencesOf } from '../syntax/references.ts'
import type { ContributionChanges } from '../view/changes.ts'
import { type ContributionGroup, Groups } from './groups.ts'
import { Multimap } from './multimap.ts'
import { type DocumentPart, type PartMap, partOf, type Recipe, renderGroup } from './part.ts'
import { isLendable } from './ties.ts'

/** A group with fewer instances is rendered from scratch, in one step. */
const CACHED_MIN = 16

/** Keeps a rendered part for each group of instances, and renders those again that a change can affect. */
export class DocumentParts {
  readonly #groups = new Groups()
  /** `asked`: the keys that the group has tried to borrow. */
  readonly #rendered = new Map<
    ContributionGroup,
    { readonly part: DocumentPart; readonly asked: readonly string[] }
  >()
  /** The lendable objects of all groups, by key. */
  readonly #lent = new Map<string, Declared>()
  readonly #askers = new Multimap<ContributionGroup>()
  #last: Pick<Recipe, 'options' | 'nodes'> | null = null
  #map: PartMap = new ImmutableMap();

  /** Applies the changes. Answers the same map as before if they affect nothing. */
  *update(changes: ContributionChanges, options: RenderOptions, nodes: Recipe['nodes']): Steps<PartMap> {
    const { ended, begun } = yield* this.#groups.take(changes)
    const due = new Set<ContributionGroup>()
    // Lenders go first, so that few groups have to be rendered twice.
    yield* visiting(
      begun,
      (group) =>
        group.some(({ declared }) => declared.some(({ kind }) => isLendable(kind))) && due.add(group),
    )
    yield* visiting(begun, (group) => due.add(group))
    const isAffected = affectedBy(this.#last, { options, nodes })
    this.#last = { options, nodes }
    if (isAffected !== null)
      yield* visiting(this.#rendered.keys(), (group) => isAffected(group) && due.add(group))
    const before = this.#map
    const unclaimed = new Set<string>()
    for (const group of ended) {
      yield* visiting(group, ({ instance, declared }) => {
        unclaimed.add(instance.service.name)
        for (const { key } of declared) if (!this.#groups.declares(key)) this.#lend(key, undefined, due)
      })
      this.#forget(group)
      if (ended.size > CACHED_MIN) yield
    }
    for (const group of due) {
      // It is due again if it borrows what a later group changes.
      due.delete(group)
      if (ended.has(group)) continue
      const old = before.get(group[0]?.instance.service.name ?? '')?.recipe
      const inherited = old?.options === options ? old.cache : undefined
      const cache = group.length < CACHED_MIN ? undefined : (inherited ?? new RenderCache())
      const part = yield* this.#render({ group, options, nodes, cache }, due)
      yield* visiting(part.services, (name) => {
        unclaimed.delete(name)
        this.#map = this.#map.with(name, part)
      })
    }
    yield* visiting(unclaimed, (name) => (this.#map = this.#map.with(name, undefined)))
    return this.#map
  }

  *#render(given: Omit<Recipe, 'borrowed'>, due: Set<ContributionGroup>): Steps<DocumentPart> {
    const { group } = given
    const own = new Set<string>()
    const wanted = new Set<string>()
    yield* visiting(group, ({ declared }) => {
      for (const object of declared) {
        if (isLendable(object.kind)) own.add(object.key)
        addWanted(object, wanted)
      }
    })
    const borrowed: Declared[] = []
    for (const key of wanted) {
      const object = own.has(key) ? undefined : this.#lent.get(key)
      if (object === undefined) continue
      borrowed.push(object)
      addWanted(object, wanted)
    }
    const recipe = { ...given, borrowed: borrowed.slice() }
    const rendered = yield* renderGroup(recipe, undefined)
    const part = partOf(recipe, undefined, rendered)
    const asked = [...wanted.difference(own)]
    this.#forget(group)
    this.#rendered.set(group, { part, asked })
    for (const key of asked) this.#askers.add(key, group)
    for (const key of own) {
      const { section, kind, name, value } = rendered.trace.merged.get(key) as Declared
      this.#lend(key, { key, section, kind, name, value }, due)
    }
    return part
  }

  /** Sets or ends a lendable object. If that is news, those who have asked for it become due. */
  #lend(key: string, object: Declared | undefined, due: Set<ContributionGroup>): void {
    const old = this.#lent.get(key)
    if (old === undefined || object === undefined ? old === object : sameJson(old.value, object.value)) return
    if (object === undefined) this.#lent.delete(key)
    else this.#lent.set(key, object)
    for (const group of this.#askers.get(key)) due.add(group)
  }

  #forget(group: ContributionGroup): void {
    for (const key of this.#rendered.get(group)?.asked ?? []) this.#askers.delete(key, group)
    this.#rendered.delete(group)
  }
}

/** Adds the keys of the lendable objects that an object may mean. */
function addWanted({ section, kind, value }: Declared, wanted: Set<string>): void {
  for (const { kind: target, name } of referencesOf(kind, value).names) {
    if (isLendable(target))
      wanted.add(`${section}.${target}.${name}`).add(`${section}.${target}.${ownName(name)}`)
  }
}

/** Tells which groups must be rendered again for other options or nodes; null if none. */
function affectedBy(
  before: Pick<Recipe, 'options' | 'nodes'> | null,
  { options, nodes }: Pick<Recipe, 'options' | 'nodes'>,
): ((group: ContributionGroup) => boolean) | null {
  if (before?.options !== options) return () => true
  if (before.nodes === nodes) return null
  if (!isDeepStrictEqual(before.nodes.zones, nodes.zones)) return () => true
  const isRanked = !isDeepStrictEqual(before.nodes.priorities, nodes.priorities)
  const turned = new Set(nodes.silent).symmetricDifference(before.nodes.silent)
  return (group) =>
    group.some(
      ({ instance, placement }) =>
        (isRanked && (placement.tier === 'priority' || placement.localFirst === true)) ||
        turned.has(instance.node.record.name),
    )
}
