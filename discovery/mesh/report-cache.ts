import type { PeerId } from './types.ts'

/** Nodes beyond this number are not asked. */
const NODES_MAX = 128

/** When the cached report of a node is out of date: its `version` has changed, or the last request is `ageMsMax` old. */
interface Validity {
  readonly version: string
  readonly ageMsMax: number
}

interface CacheCollaborators<Node, Report> {
  /** Asks one node within a time limit, and returns what the cache is to hold. Must not reject. */
  readonly ask: (node: Node, cached: Report | null) => Promise<Report | null>
  /** Monotonic milliseconds. */
  readonly now: () => number
}

interface Entry<Report> {
  report: Report | null
  version: string | null
  askedAt: number
  isAsking: boolean
}

/** The latest report of each node, for readers that must not wait for a node that hangs. */
export class ReportCache<Node extends { readonly id: PeerId }, Report> {
  readonly #with: CacheCollaborators<Node, Report>
  #entries = new Map<PeerId, Entry<Report>>()

  constructor(collaborators: CacheCollaborators<Node, Report>) {
    this.#with = collaborators
  }

  get(id: PeerId): Report | null {
    return this.#entries.get(id)?.report ?? null
  }

  /** Asks those of `nodes` whose report is out of date, and calls `onAnswer` after each. Forgets all other nodes. */
  async refresh(
    nodes: readonly Node[],
    onAnswer: () => void,
    validity: (node: Node, cached: Report | null) => Validity,
  ): Promise<void> {
    const { ask, now } = this.#with
    const before = this.#entries
    this.#entries = new Map()
    const asked = nodes.slice(0, NODES_MAX).map(async (node) => {
      const entry = before.get(node.id) ?? { report: null, version: null, askedAt: 0, isAsking: false }
      this.#entries.set(node.id, entry)
      const { version, ageMsMax } = validity(node, entry.report)
      if (entry.isAsking || (entry.version === version && now() - entry.askedAt < ageMsMax)) return
      Object.assign(entry, { version, askedAt: now(), isAsking: true })
      entry.report = await ask(node, entry.report)
      entry.isAsking = false
      onAnswer()
    })
    await Promise.all(asked)
  }
}
