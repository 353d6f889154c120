import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { RenderOptions } from '../document/render.ts'
import { canonicalJson, type JsonObject, objectAt, sameJson } from '../syntax/json.ts'
import { type DocumentObject, type EncodedDocument, Encoder, type Objects } from './objects.ts'
import { type DocumentPart, type PartMap, partOf, prefersLocal, renderGroup } from './part.ts'
import { isLendable } from './ties.ts'

/** The parts put together. */
export interface Assembled extends EncodedDocument {
  readonly parts: PartMap
  readonly objects: Objects
  readonly counts: DocumentPart['counts']
  /** Whether a poller that names its node may get other bytes. */
  readonly hasVariants: boolean
}

const STEP_MEMBERS = 32

/** Puts the parts together into the document for one poller, and replaces the objects of those that change. */
export class Assembly {
  readonly #local: string | undefined
  readonly #encoder = new Encoder()
  readonly #objects = new Map<string, ImmutableMap<DocumentObject>>()
  /** How many parts have each lendable object, by "section.kind.name". They agree about it. */
  readonly #holders = new Map<string, number>()
  #given: PartMap = new ImmutableMap()
  #parts: PartMap = new ImmutableMap()
  /** The part without instances: what every document has. */
  #frame: DocumentPart | null = null
  readonly #sums = { routers: 0, services: 0, servers: 0, variants: 0 }
  #last: Assembled | null = null

  /** @param local name of the poller's node */
  constructor(local?: string) {
    this.#local = local
  }

  /** Answers the same object as before if the arguments are the same. */
  *update(given: PartMap, options: RenderOptions): Steps<Assembled> {
    const hasFrame = this.#frame?.recipe.options === options
    if (this.#last !== null && given === this.#given && hasFrame) return this.#last
    const [ended, begun] = [new Set<DocumentPart>(), new Map<DocumentPart, DocumentPart>()]
    if (!hasFrame) {
      const nodes = { priorities: new Map(), zones: new Map(), silent: new Set<string>() }
      const recipe = { group: [], borrowed: [], options, nodes, cache: undefined }
      if (this.#frame !== null) ended.add(this.#frame)
      this.#frame = partOf(recipe, undefined, yield* renderGroup(recipe, undefined))
      begun.set(this.#frame, this.#frame)
    }
    let count = 0
    for (const [service, part] of given.changesSince(this.#given)) {
      const old = this.#parts.get(service)
      if (old !== undefined) ended.add(old)
      if (part !== undefined && !begun.has(part)) begun.set(part, yield* this.#forPoller(part))
      this.#parts = this.#parts.with(service, part && begun.get(part))
      if (++count % STEP_MEMBERS === 0) yield
    }
    this.#given = given
    // What a new part still has keeps its place, and so its bytes.
    const kept = new Set<DocumentObject>()
    for (const part of begun.values()) this.#count(part, 1)
    for (const part of ended) this.#count(part, -1)
    yield* visiting(objectsOf(begun.values()), (object) => kept.add(this.#put(object)), STEP_MEMBERS)
    yield* visiting(objectsOf(ended), (object) => this.#drop(object, kept), 4 * STEP_MEMBERS)
    const objects = new Map(this.#objects)
    const { variants, ...counts } = this.#sums
    const encoded = yield* this.#encoder.encode(objects)
    this.#last = { ...encoded, parts: this.#parts, objects, counts, hasVariants: variants > 0 }
    return this.#last
  }

  *#forPoller(part: DocumentPart): Steps<DocumentPart> {
    if (this.#local === undefined || !prefersLocal(part)) return part
    return partOf(part.recipe, this.#local, yield* renderGroup(part.recipe, this.#local))
  }

  #count(part: DocumentPart, by: 1 | -1): void {
    for (const what of ['routers', 'services', 'servers'] as const) this.#sums[what] += by * part.counts[what]
    if (prefersLocal(part)) this.#sums.variants += by
  }

  #put({ path, kind, name, value }: Placed): DocumentObject {
    if (isLendable(kind))
      this.#holders.set(`${path}.${name}`, (this.#holders.get(`${path}.${name}`) ?? 0) + 1)
    const members = this.#objects.get(path) ?? new ImmutableMap<DocumentObject>()
    const old = members.get(name)
    if (old !== undefined && sameJson(old.value, value)) return old
    const member = { value, text: [canonicalJson(name), canonicalJson(value)].join(':') }
    this.#objects.set(path, members.with(name, member))
    return member
  }

  #drop({ path, kind, name }: Placed, kept: ReadonlySet<DocumentObject>): void {
    const members = this.#objects.get(path) as ImmutableMap<DocumentObject>
    if (isLendable(kind)) {
      const holders = (this.#holders.get(`${path}.${name}`) ?? 0) - 1
      this.#holders.set(`${path}.${name}`, holders)
      if (holders > 0) return
      this.#holders.delete(`${path}.${name}`)
    } else if (kept.has(members.get(name) as DocumentObject)) return
    const rest = members.with(name, undefined)
    if (rest.chunks.length > 0) this.#objects.set(path, rest)
    else this.#objects.delete(path)
  }
}

interface Placed {
  /** "section.kind" */
  readonly path: string
  readonly kind: string
  readonly name: string
  readonly value: JsonObject
}

function* objectsOf(parts: Iterable<DocumentPart>): Generator<Placed> {
  for (const { document } of parts) {
    for (const section in document) {
      for (const kind in objectAt(document, section)) {
        const [path, objects] = [`${section}.${kind}`, objectAt(document, section, kind)]
        for (const name in objects) yield { path, kind, name, value: objects[name] as JsonObject }
      }
    }
  }
}
