import { setTimeout as sleep } from 'node:timers/promises'
import type { CallOptions, Command, CommandResult, Consistency, ReadResult } from '../client.ts'
import { isConsensusError, LogSealed, noLeader, outcomeUnknown, refused } from '../errors.ts'
import { Deadlines } from '../forwarding/deadline.ts'
import { RaftClient, type RaftClientCollaborators } from '../forwarding/raft-client.ts'
import type { LogRecord } from '../state/types.ts'
import { SEALED } from '../state/types.ts'
import type { EtcdReplica } from './etcd-replica.ts'
import { type EtcdEntry, NO_TERM } from './layout.ts'
import { Proposer, RETRY_MS } from './proposer.ts'

function refuseVoter(): Promise<never> {
  return Promise.reject(
    refused('this cluster keeps its state in etcd, whose own members vote: see "etcdctl member"'),
  )
}

/** The consensus client on etcd. Reads and most writes go straight to etcd; what depends on time goes to the leader, as with Raft. */
export class EtcdClient extends RaftClient {
  readonly #replica: EtcdReplica
  readonly #deadlines: Deadlines
  readonly #proposer = new Proposer()

  constructor(collaborators: Omit<RaftClientCollaborators, 'addVoter'> & { readonly replica: EtcdReplica }) {
    super({ ...collaborators, addVoter: refuseVoter })
    this.#replica = collaborators.replica
    this.#deadlines = new Deadlines(collaborators.clock)
  }

  override async propose(command: Command, options?: CallOptions): Promise<CommandResult> {
    const replica = this.#replica
    if (replica.ended !== null) throw replica.ended
    const deadline = this.#deadlines.begin(options)
    let guard = options?.guard
    if (dependsOnTime(command)) {
      // The leader does not see every write, so it cannot tell that the rules have changed.
      await guard?.recheck(deadline.rest)
      return super.propose(command, { ...options, ...deadline.rest, guard: undefined })
    }
    const append = (entry: EtcdEntry) => deadline.race(replica.append(entry), outcomeUnknown)
    const attempt = async (proposal: Omit<LogRecord, 'at'>): Promise<CommandResult> => {
      const record = { ...proposal, at: 0 }
      if (guard !== undefined && replica.copy.group.takesBatches) {
        try {
          return await append({ kind: 'command', record, term: NO_TERM, rulesIndex: guard.index })
        } catch (error) {
          if (!isConsensusError(error, 'CST_STALE_RULES')) throw error
        }
      }
      await guard?.recheck(deadline.rest)
      // These rules were read after the write was sent, so no further change can hold it up.
      guard = undefined
      return append({ kind: 'command', record })
    }
    const result = await this.#proposer.propose(
      command,
      attempt,
      () => deadline.leftMs > 0 && replica.ended === null,
    )
    if (result.error === SEALED) throw new LogSealed()
    options?.onApplied?.(command, result)
    return result
  }

  override async read(consistency: Consistency, options?: CallOptions): Promise<ReadResult> {
    if (consistency === 'stale') return super.read(consistency)
    const replica = this.#replica
    const deadline = this.#deadlines.begin(options)
    for (; deadline.leftMs > 0 && replica.ended === null; await sleep(RETRY_MS)) {
      if (!replica.reader.isWatching) continue
      const index = await deadline.race(replica.confirmRead(), noLeader).catch(() => null)
      if (replica.state.seal !== null) throw new LogSealed()
      if (index !== null) return { view: replica.state, knownLeader: true, lastContactMs: 0 }
    }
    throw replica.ended ?? noLeader()
  }

  override addVoter(): Promise<never> {
    return refuseVoter()
  }
}

/** Whether the command begins or asks about a lock delay, or the time limit of a restore. */
function dependsOnTime(command: Command): boolean {
  if (command.type === 'kv.txn') return command.operations.some(({ verb }) => verb === 'lock')
  return (
    command.type === 'kv.acquire' || command.type === 'session.destroy' || command.type.startsWith('restore.')
  )
}
