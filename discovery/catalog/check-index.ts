import { compareText } from '../../runtime/text.ts'
import type { NodeView } from './node-view.ts'
import { NODE_CORDON, SERF_HEALTH } from './shapes.ts'
import type { CheckStatus, NodeCheck } from './types.ts'

/** Every check of every shown node, and an index by status. Built on the first use after a change. */
export class CheckIndex {
  readonly #views: () => readonly NodeView[]
  #all: readonly NodeCheck[] | null = null
  readonly #byStatus = new Map<CheckStatus, readonly NodeCheck[]>()
  /** The checks of a node that do not pass. Findings ask for them after each change. */
  readonly #failing = new WeakMap<NodeView, readonly NodeCheck[]>()

  /** @param views the views of the shown nodes in the order of their names */
  constructor(views: () => readonly NodeView[]) {
    this.#views = views
  }

  /** Drops the built lists after a change. */
  forget(): void {
    this.#all = null
    this.#byStatus.clear()
  }

  all(): readonly NodeCheck[] {
    this.#all ??= Object.freeze(this.#views().flatMap(checksOf))
    return this.#all
  }

  in(status: CheckStatus): readonly NodeCheck[] {
    return this.#byStatus.getOrInsertComputed(status, () => {
      const among = status === 'passing' ? this.all() : this.#views().flatMap((view) => this.#failingOn(view))
      return among.filter(({ check }) => check.status === status)
    })
  }

  #failingOn(view: NodeView): readonly NodeCheck[] {
    return this.#failing.getOrInsertComputed(view, () =>
      checksOf(view).filter(({ check }) => check.status !== 'passing'),
    )
  }
}

/** The checks of one node: first the membership's verdict and the cordon, then its own, sorted by id. */
export function checksOf(view: NodeView): NodeCheck[] {
  const { node } = view
  const said = view.nodeChecks.filter(({ id }) => id === SERF_HEALTH || id === NODE_CORDON)
  const own = [...node.record.checks.values()].sort((a, b) => compareText(a.id, b.id))
  return [...said, ...own].map((check) => ({ node, check }))
}
