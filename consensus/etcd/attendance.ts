import type { Clock } from '../../runtime/clock.ts'
import { refused } from '../errors.ts'
import type { LeaderReport, ServerReport } from '../members/server-health.ts'
import type { EtcdReplica } from './etcd-replica.ts'

const SILENT_MS = 2000

interface Heard {
  /** Of the monotonic clock. */
  readonly at: number
  /** Of the wall clock. */
  readonly since: number
  readonly index: number
  readonly readsBatches?: boolean
}

/** What the leader knows about the members. Each of them reports to it while it can read the log. */
export class Attendance {
  readonly #replica: EtcdReplica
  readonly #clock: Clock
  readonly #heard = new Map<string, Heard>()

  constructor(replica: EtcdReplica, clock: Clock) {
    this.#replica = replica
    this.#clock = clock
    replica.events.on('entry', (entry) => {
      if (entry.kind === 'lead') this.#heard.clear()
      if (entry.kind === 'remove') this.#heard.delete(entry.node)
    })
  }

  /** A member has applied the log up to `index`. */
  heard(id: string, { index, readsBatches = false }: Pick<Heard, 'index' | 'readsBatches'>): void {
    const at = this.#clock.now()
    const before = this.#heard.get(id)
    const since = before !== undefined && at - before.at < SILENT_MS ? before.since : this.#clock.wall()
    this.#heard.set(id, { at, since, index, readsBatches })
  }

  /** What a member has just said about its release; undefined if it is silent. */
  readsBatches(id: string): boolean | undefined {
    const heard = this.#heard.get(id)
    return heard !== undefined && this.#clock.now() - heard.at < SILENT_MS ? heard.readsBatches : undefined
  }

  /** @throws ConsensusError unless this node leads */
  report(): LeaderReport {
    const term = this.#replica.requireLead()
    const { peers, commitIndex } = this.#replica.status()
    this.heard(this.#replica.id, { index: commitIndex })
    const servers = peers.map(({ id, voter, leader }): ServerReport => {
      const unheard = { at: this.#clock.now(), since: this.#clock.wall(), index: 0 }
      const { at, since, index } = this.#heard.get(id) ?? unheard
      if (!this.#heard.has(id)) this.#heard.set(id, unheard)
      const lastContactMs = leader ? 0 : this.#clock.now() - at
      const healthy = index > 0 && lastContactMs < SILENT_MS
      return {
        id,
        voter,
        leader,
        lastContactMs,
        lastIndex: index,
        lastTerm: term,
        healthy,
        stableSince: since,
      }
    })
    return { term, commitIndex, servers }
  }

  /** The member that should lead after this node. @throws ConsensusError unless this node leads */
  heir(): string | undefined {
    return this.report()
      .servers.filter(({ voter, leader, lastContactMs }) => voter && !leader && lastContactMs < SILENT_MS)
      .sort((a, b) => Number(b.healthy) - Number(a.healthy) || a.lastContactMs - b.lastContactMs)[0]?.id
  }

  /** Takes a silent member off the list. @throws ConsensusError */
  async remove(node: string): Promise<void> {
    const { term, servers } = this.report()
    const server = servers.find(({ id }) => id === node)
    if (server === undefined) throw refused(`${node} is not a member of the cluster`)
    if (server.leader) throw refused(`${node} leads the cluster: transfer leadership to another node first`)
    if (server.lastContactMs < SILENT_MS)
      throw refused(`${node} answers: stop it first and wait a few seconds, for a living node joins again`)
    await this.#replica.append({ kind: 'remove', term, node })
  }
}
