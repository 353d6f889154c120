import type { Logger } from 'pino'
import type { Clock } from '../../../runtime/clock.ts'
import { ImmutableMap } from '../../../runtime/immutable-map.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { RenderOptions } from '../document/render.ts'
import { type Assembled, Assembly } from '../parts/assembly.ts'
import type { DocumentPart, PartMap, Recipe } from '../parts/part.ts'
import { DocumentParts } from '../parts/parts.ts'
import type { ContributionChanges } from './changes.ts'
import { type GuardOptions, LossGuard } from './guard.ts'
import { type DocumentSources, LabelReader } from './reader.ts'
import { type PortProbe, Restarts } from './restarts.ts'

const STEP_LINES = 16

interface RendererCollaborators {
  readonly hasNode: (name: string) => boolean
  readonly probe?: PortProbe
  readonly log: Logger
  readonly clock: Clock
}

/** The document for a poller that names no node, and what its variants are made with. */
export interface BaseRendering {
  readonly assembled: Assembled
  readonly options: RenderOptions
  /** Load balancers that keep their lost servers. */
  readonly held: readonly string[]
}

/**
 * Takes each change from the catalog to the document. `reader.ts` turns the labels of the changed instances into contributions.
 * `restarts.ts` and `guard.ts` hold some losses back. `parts/` finds the groups of instances that the rest can affect, has `render.ts`
 * render each of them as if it were the whole cluster, and replaces their objects in the document.
 */
export class Renderer {
  readonly guard: LossGuard
  readonly #with: RendererCollaborators
  readonly #reader = new LabelReader()
  readonly #restarts: Restarts
  readonly #parts = new DocumentParts()
  readonly #assembly = new Assembly()
  #nodes: { readonly text: string; readonly value: Recipe['nodes'] } | null = null
  #reported: PartMap = new ImmutableMap()
  #last: BaseRendering | null = null

  constructor(guard: GuardOptions, collaborators: RendererCollaborators) {
    this.#with = collaborators
    this.#restarts = new Restarts(collaborators.probe)
    this.guard = new LossGuard(guard, collaborators.clock)
  }

  /** Answers the same object as before if nothing has changed. One update must end before the next begins. */
  *update(sources: DocumentSources, { priorities, zones, silent }: Recipe['nodes']): Steps<BaseRendering> {
    const last = this.#last
    const nowMs = this.#with.clock.now()
    const text = JSON.stringify([[...priorities], [...zones], [...silent]])
    const isRead = this.#reader.hasRead(sources) && !this.#restarts.look(nowMs) && !this.guard.isDue
    if (last !== null && isRead && this.#nodes?.text === text) return last
    if (this.#nodes?.text !== text)
      this.#nodes = {
        text,
        value: { priorities: new Map(priorities), zones: new Map(zones), silent: new Set(silent) },
      }
    const { options } = sources.labels
    const changes = isRead ? new Map() : yield* this.#changes(sources, nowMs)
    const parts = yield* this.#parts.update(changes, options, this.#nodes.value)
    const assembled = yield* this.#assembly.update(parts, options)
    const { held } = this.guard
    if (
      assembled === last?.assembled &&
      held.length === last.held.length &&
      held.every((key, at) => key === last.held[at])
    )
      return last
    if (held.length > 0 && (last?.held.length ?? 0) === 0)
      this.#with.log.warn(
        { count: held.length, first: held.slice(0, 10) },
        'many services lost all servers at once; held back',
      )
    yield* this.#report(this.#reported, parts)
    this.#reported = parts
    this.#last = { assembled, options, held }
    return this.#last
  }

  *#changes(sources: DocumentSources, nowMs: number): Steps<ContributionChanges> {
    const read = yield* this.#reader.read(sources)
    const hasNode = sources.labels.options.retries ? this.#with.hasNode : null
    return yield* this.guard.apply(yield* this.#restarts.apply(read, hasNode, nowMs))
  }

  /** Logs each problem once, when it appears. */
  *#report(before: PartMap, after: PartMap): Steps<void> {
    const [ended, begun] = [new Set<DocumentPart>(), new Set<DocumentPart>()]
    yield* visiting(after.changesSince(before), ([, now, was]) => {
      if (now?.problems.length) begun.add(now)
      if (was?.problems.length) ended.add(was)
    })
    const known = new Set(ended.values().flatMap(({ problems }) => problems.map(({ message }) => message)))
    const fresh = begun
      .values()
      .flatMap(({ problems }) => problems.filter(({ message }) => !known.has(message)))
    yield* visiting(
      fresh,
      ({ code, service, node, instance, label, message }) =>
        this.#with.log.warn({ code, service, node, instance, label }, message),
      STEP_LINES,
    )
  }
}
