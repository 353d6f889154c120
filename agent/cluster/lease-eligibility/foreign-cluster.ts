import type { Logger } from 'pino'
import { type ConsensusClient, supersedes } from '../../../consensus/client.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import { compareText } from '../../../runtime/text.ts'
import { listed } from '../../../runtime/words.ts'

const REPORT_MS = 60_000

/** A node of another cluster that has to give way to this one. */
export interface Stray {
  readonly node: string
  /** Its cluster is over, because ours was recovered from it. */
  readonly isSuperseded: boolean
  /** The names on its side, and on ours. */
  readonly theirs: readonly string[]
  readonly ours: readonly string[]
}

/** How the hosts `strays` get into the cluster of the hosts `staying`. An empty data directory alone may found one more cluster. */
export function rejoinAdvice(strays: readonly string[], staying: readonly string[]): string {
  const member =
    staying[0] === undefined ? 'a host of the cluster that stays' : `${staying[0]}, whose cluster stays`
  return `\`constellation invite\` on ${member}, and then on ${listed(strays)} the \`constellation join\` that it prints, with \`--replace\``
}

/**
 * Notices when nodes of two clusters gossip with each other: they have the same name and key, but each side has its own log and
 * leader. This happens when a node was started alone before it was told whom to join. Their replicated states never merge,
 * so the smaller side must yield until its operator joins its hosts to the other. If one cluster was
 * recovered from the other, the recovered one stays whatever its size, because an operator decided that.
 */
export class ForeignCluster {
  readonly #consensus: ConsensusClient
  readonly #membership: Membership
  readonly #log: Logger
  readonly #now: () => number
  #reason: string | null = null
  #strays: readonly Stray[] = []
  #staying: readonly string[] = []
  #yielding: readonly string[] = []
  /** The members of the last `check`, if all were of this node's cluster. The list is the same object until one changes. */
  #united: readonly Member[] | null = null
  #reportedAt = Number.NEGATIVE_INFINITY

  constructor(collaborators: {
    consensus: ConsensusClient
    membership: Membership
    log: Logger
    now: () => number
  }) {
    this.#consensus = collaborators.consensus
    this.#membership = collaborators.membership
    this.#log = collaborators.log
    this.#now = collaborators.now
  }

  /** Why this node must yield, as of the last `check`; null if it need not. */
  get reason(): string | null {
    return this.#reason
  }

  /** The names on the side to which this node yields, as of the last `check`. */
  get staying(): readonly string[] {
    return this.#staying
  }

  /** The names on this node's side if that side yields, as of the last `check`. */
  get yielding(): readonly string[] {
    return this.#yielding
  }

  /** As of the last `check`. They cannot tell it themselves, because no reports pass between two clusters. */
  get strays(): readonly Stray[] {
    return this.#strays
  }

  /** Checks again. While there are two clusters, both sides log one line a minute. */
  check(): void {
    const members = this.#membership.members()
    if (members === this.#united) return
    const own = this.#consensus.status().clusterId
    const sides = this.#sides()
    const bySize = orderOfSides(members)
    const others = [...sides].filter(([id]) => id !== own).sort(bySize)
    const other = others.find(([id]) => own !== null && supersedes(id, own)) ?? others[0]
    this.#united = own !== null && other === undefined ? members : null
    if (own === null || other === undefined) {
      this.#reason = null
      this.#strays = []
      this.#staying = []
      this.#yielding = []
      return
    }
    const [otherId, otherNames] = other
    const ownNames = sides.get(own) ?? []
    const isOld = supersedes(otherId, own)
    const yields = isOld || (!supersedes(own, otherId) && bySize([own, ownNames], other) > 0)
    const sentence = `two clusters share this name and key: ${ownNames.join(', ')} (${own}) and ${otherNames.join(', ')} (${otherId})`
    const verdict = isOld
      ? 'the second was recovered from the first, which is over'
      : supersedes(own, otherId)
        ? 'the first was recovered from the second, whose nodes yield'
        : yields
          ? 'this node is on the smaller side and stands back'
          : 'the nodes on the smaller side yield'
    const way = `${verdict}: run ${yields ? rejoinAdvice(ownNames, otherNames) : rejoinAdvice(otherNames, ownNames)}`
    this.#staying = yields ? otherNames : []
    this.#yielding = yields ? ownNames : []
    this.#reason = yields ? `${sentence}; ${way}` : null
    this.#strays = (yields ? [] : others).flatMap(([id, theirs]) =>
      theirs.map((node) => ({ node, isSuperseded: supersedes(own, id), theirs, ours: ownNames })),
    )
    if (this.#now() - this.#reportedAt < REPORT_MS) return
    this.#reportedAt = this.#now()
    this.#log.error(`${sentence}; ${way}`)
  }

  /** Names of the living members by the cluster that they say they belong to. */
  #sides(): Map<string, string[]> {
    const sides = new Map<string, string[]>()
    for (const member of this.#membership.members()) {
      const id = member.meta.cluster ?? ''
      if (id === '' || !isAlive(member)) continue
      const names = sides.get(id) ?? []
      names.push(member.name)
      sides.set(id, names)
    }
    return sides
  }
}

function isAlive({ status }: Member): boolean {
  return status === 'alive' || status === 'suspect'
}

type Side = readonly [clusterId: string, names: readonly string[]]

/**
 * Larger first. Of two equal ones, that with a node which cannot have founded it alone: the other may be a wiped first host.
 * Then the smaller id, so that both sides decide alike.
 */
function orderOfSides(members: readonly Member[]): (a: Side, b: Side) => number {
  const joined = new Set(
    members.filter((member) => isAlive(member) && member.meta.expect !== '1').map(({ meta }) => meta.cluster),
  )
  return ([idA, a], [idB, b]) =>
    b.length - a.length || Number(joined.has(idB)) - Number(joined.has(idA)) || compareText(idA, idB)
}
