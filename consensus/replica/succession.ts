import type { Logger } from 'pino'
import type { Clock } from '../../runtime/clock.ts'
import { supersedes } from '../members/cluster-id.ts'
import { callRpc } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'

/** Minimum time between two notices to the same node. Milliseconds. */
const NOTICE_MS = 1000
const PEERS_MAX = 64

interface SuccessionCollaborators {
  readonly transport: Transport
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Tells the nodes of the old cluster that it is over, after this node's cluster was recovered from it. Those nodes were
 * thought dead, but two of them that come back together would elect their own leader. The first message of such an
 * election that arrives here is answered with a notice that ends it.
 */
export class SuccessionNotices {
  readonly #with: SuccessionCollaborators
  readonly #toldAt = new Map<string, number>()

  constructor(collaborators: SuccessionCollaborators) {
    this.#with = collaborators
  }

  /**
   * A message came from `peer` of the cluster `theirs`; this node belongs to `ours`. The transport has authenticated
   * the peer.
   */
  heard(peer: string, theirs: string, ours: string): void {
    const { transport, clock, log } = this.#with
    const now = clock.now()
    if (!supersedes(ours, theirs) || now - (this.#toldAt.get(peer) ?? Number.NEGATIVE_INFINITY) < NOTICE_MS)
      return
    if (this.#toldAt.size >= PEERS_MAX) this.#toldAt.clear()
    this.#toldAt.set(peer, now)
    const request = { op: 'superseded', clusterId: ours } as const
    callRpc(transport, peer, request, { timeoutMs: NOTICE_MS }).catch((error: Error) =>
      log.debug({ peer, err: error }, 'could not tell a node that its cluster was recovered'),
    )
  }
}
