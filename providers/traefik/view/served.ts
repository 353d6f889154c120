import { Collector } from '../../../runtime/immutable-map.ts'
import { atOnce } from '../../../runtime/steps.ts'
import { compareText } from '../../../runtime/text.ts'
import { byPrecedence } from '../document/merge.ts'
import type { RenderedDocument } from '../document/render.ts'
import type { Ordered } from '../document/resolvers.ts'
import type { EmptyBalancer } from '../explain.ts'
import type { Assembled } from '../parts/assembly.ts'
import type { Objects } from '../parts/objects.ts'
import { type DocumentPart, type PartMap, perPart, renderGroup } from '../parts/part.ts'
import { isLendable } from '../parts/ties.ts'
import type { TraefikProblem } from '../problem.ts'
import type { JsonObject } from '../syntax/json.ts'

const ROUTERS = Buffer.from('"routers":{')
const PROBLEMS = new Collector(perPart((part) => part.problems))
const ORDERED = new Collector(perPart((part) => part.ordered))
const WITHOUT_SERVER = new Collector(perPart((part) => part.withoutServer))
const HOST_NAMES = new Collector(perPart((part) => part.contributions.flatMap(({ hostNames }) => hostNames)))
const GONE = new Collector(perPart((part) => part.contributions.filter(({ gone }) => gone)))

/** One version of the document that Traefik polls. It never changes. What takes time in its size is worked out when asked for. */
export class TraefikDocument {
  /** Strong entity tag of the body, with quotes. Nodes that serve the same bytes have the same tag. */
  readonly etag: string
  /** Load balancers that keep their lost servers, because too many lost theirs at once. */
  readonly held: readonly string[]
  readonly counts: RenderedDocument['counts']
  readonly parts: PartMap
  readonly objects: Objects
  readonly #pieces: readonly Buffer[]
  #body: Buffer | null = null
  #hostNames: ReadonlySet<string> | null = null
  #problems: readonly TraefikProblem[] | null = null

  constructor({ etag, counts, parts, objects, pieces }: Assembled, held: readonly string[]) {
    this.etag = etag
    this.held = held
    this.counts = counts
    this.parts = parts
    this.objects = objects
    this.#pieces = pieces
  }

  get body(): Buffer {
    this.#body ??= Buffer.concat(this.#pieces)
    return this.#body
  }

  /** Returns the body with one more HTTP router, without parsing it; null if the document has no HTTP routers. */
  bodyWithRouter(name: string, router: JsonObject): Buffer | null {
    if (!this.objects.has('http.routers')) return null
    // `http` is the first section, and only a piece that opens a kind ends with a brace that opens.
    const opening = this.#pieces.findIndex((piece) => piece.subarray(-ROUTERS.length).equals(ROUTERS))
    const added = Buffer.from(`${JSON.stringify(name)}:${JSON.stringify(router)},`)
    return Buffer.concat(this.#pieces.toSpliced(opening + 1, 0, added))
  }

  /** Sorted by service, node, instance, label. */
  get problems(): readonly TraefikProblem[] {
    // The problems of a service are in one part, and sorted there.
    this.#problems ??= atOnce(PROBLEMS.from(this.parts)).sort((a, b) => compareText(a.service, b.service))
    return this.#problems
  }

  /** The certificates that routers ask the cluster for, also those of a service that has just gone. Those of single nodes come last. */
  get ordered(): readonly Ordered[] {
    return atOnce(ORDERED.from(this.parts)).sort((a, b) => Number(a.isNodeHost) - Number(b.isNodeHost))
  }

  /** The host names to which the labels of containers send Traefik. */
  get hostNames(): ReadonlySet<string> {
    this.#hostNames ??= new Set(atOnce(HOST_NAMES.from(this.parts)))
    return this.#hostNames
  }

  /** Sorted by key. */
  get withoutServer(): readonly EmptyBalancer[] {
    return atOnce(WITHOUT_SERVER.from(this.parts)).sort((a, b) => compareText(a.service, b.service))
  }

  /** Sorted names of the services without instances whose routers stay for a while. */
  get gone(): readonly string[] {
    return [...new Set(atOnce(GONE.from(this.parts)).map(({ instance }) => instance.service.name))].sort()
  }

  /** The rendering of a service and of those that affect it, with all intermediate results; null for an unknown one. */
  about(service: string): RenderedDocument | null {
    const part = this.parts.get(service)
    if (part === undefined) return null
    const rendered = atOnce(renderGroup(part.recipe, part.local))
    const { problems, counts, ordered, trace } = rendered
    const merged = new Map(trace.merged)
    // Instances of other groups may declare the same middleware in the same words, and take precedence.
    const isShared = ({ kind }: { readonly kind: string }) => isLendable(kind)
    const others = part.contributions.some(({ declared }) => declared.some(isShared))
      ? this.#partsBut(part)
      : []
    for (const owner of others.flatMap(({ contributions }) => contributions)) {
      for (const { key } of owner.declared) {
        const object = merged.get(key)
        if (object !== undefined && byPrecedence(owner, object.owner) < 0)
          merged.set(key, { ...object, owner })
      }
    }
    return {
      get body() {
        return rendered.body
      },
      problems,
      counts,
      ordered,
      trace: { ...trace, merged },
    }
  }

  #partsBut(own: DocumentPart): readonly DocumentPart[] {
    return [...this.parts].flatMap(([service, part]) =>
      part !== own && part.services[0] === service ? part : [],
    )
  }
}
