import { createHash } from 'node:crypto'
import type { Logger } from 'pino'
import type { Catalog, CatalogInstance } from '../../discovery/catalog/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import { SerialQueue } from '../../runtime/serial-queue.ts'
import { Guard, type GuardOptions } from './guard.ts'
import { type Contribution, contributionOf } from './instance/contribution.ts'
import { sameItems } from './merge.ts'
import type { TraefikProblem } from './problem.ts'
import { type Remembered, standIns, textToRemember } from './remembered.ts'
import { instancesOf, type Rendered, type RenderOptions, type RenderVariant, renderSteps } from './render.ts'
import { RenderCache } from './render-cache.ts'
import { Restarts } from './restarts.ts'
import { Settling } from './settling.ts'
import { atOnce, inTurns, STEP_OBJECTS, type Steps } from './steps.ts'

/** The answer to a poll. */
interface TraefikDocument extends Rendered {
  /** Strong entity tag of the body, with quotes. Nodes that serve the same bytes have the same tag. */
  readonly etag: string
  /** Load balancers that keep their lost servers, because too many lost theirs at once. */
  readonly held: readonly string[]
}

/** Settings of the view. */
export interface TraefikViewOptions {
  readonly render: RenderOptions
  readonly guard: GuardOptions
  /** How long after a change the next one must wait. */
  readonly settleMs: number
}

/** What {@link TraefikView} reads. */
interface TraefikViewCollaborators {
  readonly catalog: Pick<Catalog, 'index' | 'services' | 'instances' | 'node'>
  readonly log: Logger
  readonly clock: Clock
  /** `node.priority` by name of the node; 100 where it is missing. */
  readonly priorities?: () => ReadonlyMap<string, number>
  /** Names of nodes that do not answer and have not failed yet. */
  readonly silent?: () => ReadonlySet<string>
  /** Services whose routers outlive their instances. */
  readonly memory?: { readonly version: number; readonly remembered: ReadonlyMap<string, Remembered> }
}

/** Most documents kept for Traefiks that name their node. */
const VARIANTS_MAX = 256
/** A container that starts or is replaced makes several changes in a row, and only the last one brings its server. */
const HELD_BURST = 5
/** Fewer missing services than this do not make the document untrustworthy. */
const MISSING_MIN = 3

interface Variant {
  readonly settling: Settling<Served>
  inputs: string
  next: Served
}

type Served = TraefikDocument & { readonly document: Rendered['trace']['document'] }

/**
 * The document that Traefik polls, rendered again only when a poll comes after a change. From the catalog to the document
 * there are six steps. `instance/` turns the labels of each instance into its contribution. `guard.ts` holds back a mass
 * disappearance of servers. `link.ts` and `merge.ts` join those of the whole cluster. `document.ts` adds the servers and the
 * routes of single nodes. `gate.ts` removes what Traefik would reject. `settling.ts` joins changes in quick succession.
 */
export class TraefikView {
  readonly #with: TraefikViewCollaborators
  readonly #guard: Guard
  #restarts = new Restarts()
  readonly #variants = new Map<string, Variant>()
  #options: TraefikViewOptions
  #read = new WeakMap<CatalogInstance, Contribution>()
  #gone = new WeakMap<Remembered, readonly Contribution[]>()
  #texts = new WeakMap<readonly CatalogInstance[], string | null>()
  #cache = new RenderCache()
  #generation = 0
  /** The versions of settings, catalog and memory that were read last. */
  #versions = ''
  #given: readonly Contribution[] | null = null
  /** Counts the changes of `#guarded`. */
  #revision = 0
  readonly #renderings = new SerialQueue()
  #guarded: { readonly contributions: readonly Contribution[]; readonly held: readonly string[] } = {
    contributions: [],
    held: [],
  }
  #toRemember: { readonly index: string; readonly texts: ReadonlyMap<string, string> } | null = null
  #problems: readonly TraefikProblem[] = []

  constructor(options: TraefikViewOptions, collaborators: TraefikViewCollaborators) {
    this.#options = options
    this.#with = collaborators
    this.#guard = new Guard(options.guard, collaborators.clock)
  }

  /** Applies new settings. */
  configure(options: TraefikViewOptions): void {
    this.#options = options
    this.#guard.configure(options.guard)
    this.#read = new WeakMap()
    this.#gone = new WeakMap()
    this.#texts = new WeakMap()
    this.#cache = new RenderCache()
    this.#restarts = new Restarts()
    this.#given = null
    this.#generation += 1
  }

  /**
   * The document for the current catalog. If nothing has changed since the last poll, this only costs a comparison.
   * @param local name of the poller's node; an unknown name has no effect
   * @param isHeld the poller waits for changes, so it sees each step of them
   */
  document(local?: string, isHeld = false): TraefikDocument {
    const { settling, next } = atOnce(this.#variant(local))
    return settling.take(next, this.#options.settleMs, this.#with.clock.now(), isHeld ? HELD_BURST : 1)
  }

  /** What `document` returned last; null if it was never called for this node. */
  served(local?: string): TraefikDocument | null {
    return (this.#variants.get(local ?? '') ?? this.#variants.get(''))?.settling.served ?? null
  }

  /** The latest document, for people. `document` may lag behind it until a burst of changes is over. */
  current(local?: string): TraefikDocument {
    return atOnce(this.#variant(local)).next
  }

  /**
   * As `current`, but the agent works on meanwhile. Where no Traefik polls, nothing is cached, and thousands of routes would
   * hold up the heartbeats of a leader. The document has every change from before the call.
   */
  latest(): Promise<TraefikDocument> {
    return this.#renderings.run(() => inTurns(this.#latest(), () => this.#with.clock.now()))
  }

  *#latest(): Steps<TraefikDocument> {
    const unread = this.#versions === this.#versionsNow() ? [] : instancesOf(this.#with.catalog)
    for (const [at, instance] of unread.entries()) {
      if (at % STEP_OBJECTS === 0) yield
      this.#contribute(instance)
    }
    return (yield* this.#variant(undefined, true)).next
  }

  *#variant(local: string | undefined, pauses = false): Steps<Variant> {
    const priorities = this.#with.priorities?.() ?? new Map<string, number>()
    const silent = this.#with.silent?.() ?? new Set<string>()
    this.#refresh()
    const known = local !== undefined && this.#with.catalog.node(local) !== undefined ? local : undefined
    const key = known ?? ''
    const inputs = `${this.#revision} ${JSON.stringify([[...priorities], [...silent]])}`
    const before = this.#variants.get(key)
    const variant: Variant =
      before?.inputs === inputs
        ? before
        : {
            inputs,
            settling: before?.settling ?? new Settling(),
            next: yield* this.#render(before?.next, {
              pauses,
              priorities,
              silent,
              ...(known === undefined ? {} : { local: known }),
            }),
          }
    // A poll may have rendered a newer document during a pause.
    const newer = this.#variants.get(key)
    if (newer !== undefined && newer !== before) return newer
    if (variant !== before) this.#report(variant.next.problems)
    this.#keep(key, variant)
    return variant
  }

  /**
   * Texts by which to remember services, by name of the service, for those in the catalog that have routes. Returns the
   * same map while nothing has changed.
   */
  toRemember(): ReadonlyMap<string, string> {
    const index = `${this.#generation} ${this.#with.catalog.index}`
    if (this.#toRemember?.index === index) return this.#toRemember.texts
    const texts = new Map<string, string>()
    for (const service of this.#with.catalog.services().keys()) {
      const text = this.#textOf(this.#with.catalog.instances(service))
      if (text !== null) texts.set(service, text)
    }
    this.#toRemember = { index, texts }
    return texts
  }

  /** @param instances the catalog's list, which is the same object while the service has not changed */
  #textOf(instances: readonly CatalogInstance[]): string | null {
    const known = this.#texts.get(instances)
    if (known !== undefined) return known
    const text = textToRemember(instances.map((instance) => this.#contribute(instance)))
    this.#texts.set(instances, text)
    return text
  }

  /**
   * Names of services that should be in the catalog but are not, if they are more than may vanish at once. Right after a
   * start this means that the node has not heard from all others yet.
   */
  missing(): readonly string[] {
    const remembered = [...(this.#with.memory?.remembered.values() ?? [])].filter(({ leaving }) => !leaving)
    const present = this.#with.catalog.services()
    const missing = remembered.filter(({ name }) => !present.has(name))
    const { percent } = this.#options.guard
    const tooMany = missing.length >= MISSING_MIN && missing.length * 100 > percent * remembered.length
    return tooMany ? missing.map(({ name }) => name) : []
  }

  /** Reads the catalog if it has changed, or if a hold is over. */
  #refresh(): void {
    const versions = this.#versionsNow()
    const { catalog, clock } = this.#with
    if (versions === this.#versions && !this.#restarts.look(clock.now()) && !this.#guard.isDue) return
    const read = this.#contributions()
    const hasNode = (name: string) => catalog.node(name) !== undefined
    const given = this.#options.render.retries ? this.#restarts.apply(read, hasNode, clock.now()) : read
    this.#versions = versions
    // The memory changes with each service that it notes, but the document uses only those that are gone.
    if (this.#given !== null && sameItems(given, this.#given) && !this.#guard.isDue) return
    this.#given = given
    this.#revision += 1
    const held = this.#guarded.held.length
    this.#guarded = this.#guard.apply(given)
    if (this.#guarded.held.length > 0 && held === 0) {
      const first = this.#guarded.held.slice(0, 10)
      this.#with.log.warn(
        { count: this.#guarded.held.length, first },
        'many services lost all servers at once; held back',
      )
    }
  }

  #versionsNow(): string {
    const { catalog, memory } = this.#with
    return `${this.#generation} ${catalog.index} ${memory?.version ?? 0}`
  }

  #contributions(): readonly Contribution[] {
    const { catalog, memory } = this.#with
    const present = catalog.services()
    const gone = [...(memory?.remembered.values() ?? [])].filter(({ name }) => !present.has(name))
    return [
      ...instancesOf(catalog).map((instance) => this.#contribute(instance)),
      ...gone.flatMap((each) => this.#contributeGone(each)),
    ]
  }

  *#render(before: Served | undefined, variant: RenderVariant): Steps<Served> {
    const { contributions, held } = this.#guarded
    const rendered = yield* renderSteps(contributions, this.#options.render, {
      ...variant,
      cache: this.#cache,
    })
    yield
    // Most changes of the catalog do not affect the document, so the tag is computed only for new bytes.
    const etag = rendered.body === before?.body ? before.etag : entityTag(rendered.body)
    return { ...rendered, etag, held, document: rendered.trace.document }
  }

  #keep(key: string, variant: Variant): void {
    this.#variants.delete(key)
    this.#variants.set(key, variant)
    for (const oldest of this.#variants.keys()) {
      if (this.#variants.size <= VARIANTS_MAX) break
      this.#variants.delete(oldest)
    }
  }

  #contribute(instance: CatalogInstance): Contribution {
    const known = this.#read.get(instance)
    if (known !== undefined) return known
    const contribution = contributionOf(instance, this.#options.render)
    this.#read.set(instance, contribution)
    return contribution
  }

  #contributeGone(service: Remembered): readonly Contribution[] {
    const known = this.#gone.get(service)
    if (known !== undefined) return known
    const excluded = 'it is gone; its routers stay for a while'
    const contributions = standIns(service).map(
      (instance): Contribution => ({
        ...contributionOf(instance, this.#options.render),
        excluded,
        gone: true,
      }),
    )
    this.#gone.set(service, contributions)
    return contributions
  }

  /** Logs each problem once, when it appears. */
  #report(problems: readonly TraefikProblem[]): void {
    if (problems.length === 0 && this.#problems.length === 0) return
    const known = new Set(this.#problems.map((problem) => problem.message))
    this.#problems = problems
    for (const problem of problems) {
      if (known.has(problem.message)) continue
      const { code, service, node, instance, label } = problem
      this.#with.log.warn({ code, service, node, instance, label }, problem.message)
    }
  }
}

function entityTag(body: string): string {
  return `"${createHash('sha256').update(body).digest('base64url').slice(0, 22)}"`
}
