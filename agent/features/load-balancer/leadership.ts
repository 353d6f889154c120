import type { Logger } from 'pino'
import type { ConsensusClient, ConsensusStatus } from '../../../consensus/client.ts'

/** A leader waits this long with an address, so that it disturbs neither the move of the address nor a row of restarts. */
const SETTLE_MS = 2000
/** Time between two attempts to hand over. */
const AGAIN_MS = 10_000
/** A voter that was silent for longer may be gone. */
const HEARD_MS = 1000

interface LeadershipCollaborators {
  readonly client: Pick<ConsensusClient, 'status' | 'transferLeadership'>
  /** For each floating address, in the order of `lb.address`, the id of the node that holds its lease. */
  readonly holders: () => readonly (string | undefined)[]
  /** A monotonic clock in milliseconds. */
  readonly now: () => number
  readonly log: Logger
}

/**
 * Keeps the leader of the cluster and the holder of a floating address apart. If one host is both and vanishes, the locks wait for
 * an election and then get their whole time again. Leadership moves because visitors do not notice that. It cannot go back and
 * forth: it moves only to a node whose first address comes later in the list, and no lease looks at who leads.
 */
export class LeadershipApart {
  readonly #with: LeadershipCollaborators
  /** Since when there has been a better leader than this node; null while there is none. */
  #since: number | null = null
  #notBefore = Number.NEGATIVE_INFINITY

  constructor(collaborators: LeadershipCollaborators) {
    this.#with = collaborators
  }

  /** Hands leadership over if that is due. Call it regularly. @throws ConsensusError */
  async look(signal: AbortSignal): Promise<void> {
    const { client, holders, now, log } = this.#with
    const to = betterLeader(client.status(), holders())
    this.#since = to === null ? null : (this.#since ?? now())
    if (to === null || now() < Math.max((this.#since ?? 0) + SETTLE_MS, this.#notBefore)) return
    this.#notBefore = now() + AGAIN_MS
    log.info({ to }, 'this node holds a floating address, so it hands leadership over')
    await client.transferLeadership(to, { signal })
  }
}

/** The voter that should lead in place of this node; null if there is none. */
function betterLeader(
  { id: self, role, peers, etcd }: ConsensusStatus,
  holders: readonly (string | undefined)[],
): string | null {
  if (role !== 'leader') return null
  const positionOf = (id: string): number => (holders.includes(id) ? holders.indexOf(id) : holders.length)
  const voters = peers.filter(({ voter }) => voter)
  const others = voters.filter(
    ({ id, connected, lastHeardMs }) => id !== self && connected && (lastHeardMs ?? 0) < HEARD_MS,
  )
  // Without a majority of others the address could not leave this host anyway. On etcd, one agent is enough.
  if (etcd === undefined && others.length <= voters.length / 2) return null
  const [best] = others
    .filter(({ id, cordoned }) => !cordoned && positionOf(id) > positionOf(self))
    .sort((a, b) => positionOf(b.id) - positionOf(a.id) || (a.flaps ?? 0) - (b.flaps ?? 0))
  return best?.id ?? null
}
