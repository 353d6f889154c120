import type { Logger } from 'pino'
import type { PeerDirectory } from '../members/formation.ts'
import { callRpc } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import type { Attendance } from './attendance.ts'
import type { EtcdReplica } from './etcd-replica.ts'
import type { Keyspace } from './keyspace.ts'
import { saveSnapshot } from './snapshots.ts'

const GENERATION = { entries: 10_000, bytes: 32 << 20 }
const ASK_MS = 800

interface GenerationsCollaborators {
  readonly replica: EtcdReplica
  readonly attendance: Attendance
  readonly transport: Transport
  readonly keys: Keyspace
  readonly directory: PeerDirectory
  readonly log: Logger
}

/**
 * What the leader does about the form of the log. It replaces a long generation by a snapshot, and it allows batches while every
 * node can read them. See docs/internals/adr/0032-batches-on-etcd.md.
 */
export class Generations {
  readonly #entriesMax: number
  readonly #with: GenerationsCollaborators
  /** The term in which this node has stored a snapshot that an older release can begin with, and no batch has followed. */
  #readableInTerm = -1

  constructor(options: { readonly snapshotEntries?: number }, collaborators: GenerationsCollaborators) {
    this.#entriesMax = options.snapshotEntries ?? GENERATION.entries
    this.#with = collaborators
  }

  /** Looks at the log and the nodes once. @throws ConsensusError */
  async step(): Promise<void> {
    const { replica, log } = this.#with
    if (!replica.isLeader) return
    const answers = await this.#whoReadsBatches()
    const term = replica.requireLead()
    if (answers.includes(false)) await this.endBatches()
    // A node that does not answer may run an older release, and still reach etcd.
    else if (!replica.copy.group.takesBatches && !answers.includes(null)) {
      this.#readableInTerm = -1
      await replica.append({ kind: 'allowBatches', term })
      log.info('commands now share transactions of etcd')
    }
    if (this.#isLong()) await this.#cut(replica.copy.group.takesBatches === true)
  }

  /** Lets an older release follow the log again, from a snapshot behind the last batch. @throws ConsensusError */
  async endBatches(): Promise<void> {
    const { replica, log } = this.#with
    const { term, takesBatches } = replica.copy.group
    // An earlier leader may have ended them and died before its snapshot was stored.
    if (takesBatches === undefined || (!takesBatches && this.#readableInTerm === term)) return
    if (takesBatches)
      log.info('commands no longer share transactions of etcd, so that an older release can follow')
    if (await this.#cut(false)) this.#readableInTerm = term
  }

  /** For each other member, and each living node that may become one, whether it can read batches; null if it does not say. */
  #whoReadsBatches(): Promise<readonly (boolean | null)[]> {
    const { replica, attendance, transport, directory } = this.#with
    const alive = new Set(directory.peers().flatMap(({ id, alive }) => (alive ? id : [])))
    // An older release that cannot read the log does not attend, but it answers this.
    const ask = (id: string) =>
      callRpc(transport, id, { op: 'ping' }, { timeoutMs: ASK_MS }).then(
        ({ readsBatches }) => readsBatches === true,
        () => null,
      )
    const others = [...new Set([...replica.copy.group.members, ...alive])].filter((id) => id !== replica.id)
    return Promise.all(others.map((id) => attendance.readsBatches(id) ?? (alive.has(id) ? ask(id) : null)))
  }

  #isLong(): boolean {
    const { copy, state } = this.#with.replica
    const { entries, bytes } = copy.tail
    // Each snapshot would repeat the parts of a restore under way, and etcd keeps all of them until it compacts.
    if (state.stagedBytes > 0) return false
    // A large state is written less often, so that the cost for each command stays the same.
    return (entries >= this.#entriesMax || bytes >= GENERATION.bytes) && 2 * bytes >= state.size.bytes
  }

  /** Answers whether the snapshot was stored. */
  async #cut(keepsBatches: boolean): Promise<boolean> {
    const { replica, keys, log } = this.#with
    replica.requireLead()
    // It names no term, because the transaction that writes it ends the generation in any case.
    await replica.append({ kind: 'cut', keepsBatches })
    const { state, group, position } = replica.copy
    if (position === null) return false
    return saveSnapshot(keys, { state, group, position }).catch((err: unknown) => {
      log.warn({ err }, 'no snapshot was stored in etcd; old commands stay until the next one')
      return false
    })
  }
}
