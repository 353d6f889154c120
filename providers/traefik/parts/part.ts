import type { CatalogInstance } from '../../../discovery/catalog/types.ts'
import type { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { atOnce, type Steps } from '../../../runtime/steps.ts'
import {
  type RenderedDocument,
  type RenderOptions,
  type RenderVariant,
  renderSteps,
} from '../document/render.ts'
import type { RenderCache } from '../document/render-cache.ts'
import { type EmptyBalancer, explainEmpty } from '../explain.ts'
import type { Contribution } from '../instance/contribution.ts'
import type { Declared } from '../syntax/declared.ts'
import type { JsonObject } from '../syntax/json.ts'
import { standingIn } from '../view/reader.ts'
import { standIns } from '../view/remembered.ts'
import type { ContributionGroup } from './groups.ts'

/** All that the rendering of a group depends on. */
export interface Recipe {
  readonly group: ContributionGroup
  /** The middlewares and transports of other groups that it uses. */
  readonly borrowed: readonly Declared[]
  readonly options: RenderOptions
  readonly nodes: Required<Pick<RenderVariant, 'priorities' | 'zones' | 'silent'>>
  /** Only a large group has one. It then renders again only what has changed, in short steps. */
  readonly cache: RenderCache | undefined
}

/** The share of one group in the document. */
export interface DocumentPart extends Pick<RenderedDocument, 'problems' | 'counts' | 'ordered'> {
  readonly recipe: Recipe
  /** The node of the poller for which it was rendered. */
  readonly local: string | undefined
  /** The names of its services. */
  readonly services: readonly string[]
  /** As linked with each other. */
  readonly contributions: readonly Contribution[]
  /** Its objects, those that it has borrowed, and those that every document has. */
  readonly document: JsonObject
  readonly withoutServer: readonly EmptyBalancer[]
}

/** The part of each service, by its name. Several services may share one. */
export type PartMap = ImmutableMap<DocumentPart>

/** Brings borrowed objects into a rendering. It is a stand-in, so their problems stay with their owners. */
const [LENDER] = standIns({ name: '', sets: [{ labels: {}, nodes: [''] }] }) as [CatalogInstance]
const NONE: readonly never[] = []

/** Renders a group with all intermediate results. The parts of thousands of groups would take too much memory with them. */
export function* renderGroup(recipe: Recipe, local: string | undefined): Steps<RenderedDocument> {
  const { group, borrowed, options, nodes, cache } = recipe
  const given =
    borrowed.length === 0 ? group : [...group, { ...standingIn(LENDER, options), declared: borrowed }]
  const variant = { ...nodes, ...(local === undefined ? {} : { local }) }
  if (cache !== undefined) return yield* renderSteps(given, options, { ...variant, cache, pauses: true })
  yield
  return atOnce(renderSteps(given, options, variant))
}

/** What is kept of a rendering. */
export function partOf(recipe: Recipe, local: string | undefined, rendered: RenderedDocument): DocumentPart {
  const { problems, counts, ordered, trace } = rendered
  const withoutServer = explainEmpty(rendered)
  return {
    recipe,
    local,
    services: [...new Set(recipe.group.map(({ instance }) => instance.service.name))],
    contributions: trace.contributions.slice(0, recipe.group.length),
    document: trace.document,
    counts,
    problems: problems.length === 0 ? NONE : problems,
    ordered: ordered.length === 0 ? NONE : ordered,
    withoutServer: withoutServer.length === 0 ? NONE : withoutServer,
  }
}

/** For a `Collector` over a {@link PartMap} that is to ask each part once. */
export function perPart<R>(
  pick: (part: DocumentPart) => readonly R[],
): (part: DocumentPart, service: string) => readonly R[] {
  return (part, service) => (part.services[0] === service ? pick(part) : NONE)
}

/** Whether the part differs from one poller to another. */
export function prefersLocal({ recipe }: DocumentPart): boolean {
  const zones = new Set(recipe.group.map(({ instance }) => recipe.nodes.zones.get(instance.node.record.name)))
  return zones.size > 1 || recipe.group.some(({ placement }) => placement.localFirst === true)
}
