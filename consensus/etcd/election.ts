import { setTimeout as sleep } from 'node:timers/promises'
import { refused } from '../errors.ts'
import { cordonedNodes } from '../members/cordon.ts'
import { callRpc, type RpcRequest } from '../transport/rpc.ts'
import type { Transport } from '../transport/transport.ts'
import type { EtcdReplica } from './etcd-replica.ts'

const ATTEND_MS = 800
/** How long the leader has to answer a doubt. */
const ANSWER_MS = 600
/** Steps without a doubt after the leader has answered one. */
const QUIET_STEPS = 4
/** Reach is measured on this many members, the same on every node. */
const WITNESSES = 7
/** The members spread their doubts over this time each, so that few of a large cluster write one. */
const SPREAD_MS = 20

/**
 * Chooses the one node that keeps time. A node that the leader does not answer writes a doubt into the log. The leader
 * stands if it reaches as many members as the doubter does; otherwise, or if it is dead, the doubter takes the next term.
 * So a node that is cut off from the others neither takes the lead nor keeps it. Safety rests on the order of the log alone.
 */
export class Election {
  readonly #replica: EtcdReplica
  readonly #transport: Transport
  readonly #random: () => number
  #quietSteps = 0

  constructor(
    replica: EtcdReplica,
    collaborators: { readonly transport: Transport; readonly random: () => number },
  ) {
    this.#replica = replica
    this.#transport = collaborators.transport
    this.#random = collaborators.random
    replica.events.on('entry', (entry) => {
      // If the answer fails, the doubter takes over.
      if (entry.kind === 'doubt' && replica.isLeader) this.#answer(entry.reach).catch(() => {})
    })
  }

  /** Looks after the leader once. @throws ConsensusError, also if another node was faster */
  async step(): Promise<void> {
    const replica = this.#replica
    if (!replica.copy.group.members.includes(replica.id))
      await replica.append({ kind: 'join', node: replica.id })
    const { leader, term } = replica.copy.group
    if (replica.ownTerm !== null) return
    if (leader === '') return this.claim(term)
    const attend = { op: 'attend', index: replica.state.appliedIndex, readsBatches: true } as const
    const answers = leader !== replica.id && (await this.#answers(leader, attend, ATTEND_MS))
    replica.silentTerm = answers ? -1 : term
    replica.notice()
    if (answers) this.#quietSteps = 0
    else if (this.#quietSteps-- <= 0) await this.#doubt(term)
  }

  /** Takes the term after `term`. @throws ConsensusError */
  async claim(term: number, condition: { readonly doubtedAt?: number } = {}): Promise<void> {
    const { id: node, run } = this.#replica
    await this.#replica.append({ kind: 'lead', term, node, run, ...condition })
  }

  /** Asks a member to take the lead, and answers its id. @throws ConsensusError `CST_REFUSED` */
  async handTo(heir: string | undefined): Promise<string> {
    const { id, state, copy } = this.#replica
    if (heir === undefined) throw refused('no other voter is connected that could take over')
    if (heir === id) return id
    if (!copy.group.members.includes(heir)) throw refused(`${heir} is not a member of the cluster`)
    if (cordonedNodes(state).includes(heir)) throw refused(`${heir} does not vote and cannot lead`)
    if (!(await this.#answers(heir, { op: 'succeed', term: copy.group.term }, 2 * ATTEND_MS)))
      throw refused(`${heir} cannot take over now`)
    return heir
  }

  async #doubt(term: number): Promise<void> {
    const replica = this.#replica
    await sleep(this.#random() * SPREAD_MS * replica.copy.group.members.length, null, { ref: false })
    if (replica.copy.group.term !== term) return
    const { index: doubtedAt } = await replica.append({
      kind: 'doubt',
      term,
      reach: await this.#reach(ATTEND_MS),
    })
    await sleep(ANSWER_MS, null, { ref: false })
    if (replica.copy.group.term !== term) return
    if (replica.copy.group.stoodAt > doubtedAt) this.#quietSteps = QUIET_STEPS
    else await this.claim(term, { doubtedAt })
  }

  async #answer(reach: number): Promise<void> {
    const term = this.#replica.requireLead()
    if ((await this.#reach(ANSWER_MS / 2)) >= reach) await this.#replica.append({ kind: 'stand', term })
  }

  /** A doubter does not ask the leader again. */
  async #reach(timeoutMs: number): Promise<number> {
    const { members, leader } = this.#replica.copy.group
    const witnesses = members.slice(0, WITNESSES)
    const answers = witnesses.map(
      (id) => id === this.#replica.id || (id !== leader && this.#answers(id, { op: 'ping' }, timeoutMs)),
    )
    return (await Promise.all(answers)).filter(Boolean).length
  }

  #answers(id: string, request: RpcRequest, timeoutMs: number): Promise<boolean> {
    return callRpc(this.#transport, id, request, { timeoutMs }).then(
      () => true,
      () => false,
    )
  }
}
