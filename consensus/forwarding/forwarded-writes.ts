import { isConsensusError, outcomeUnknown } from '../errors.ts'
import { Gatherer } from '../replica/gatherer.ts'
import type { Proposal } from '../state/codec.ts'
import type { Command, CommandResult } from '../state/types.ts'
import { packWrites } from '../transport/packed-writes.ts'
import { RpcRefusal, type RpcRequest } from '../transport/rpc.ts'
import type { Deadline, Deadlines } from './deadline.ts'
import type { LeaderCalls } from './leader-calls.ts'

/** Together they keep a request far below the size of a network frame. */
const WRITES_MAX = 128
const WRITE_BYTES_MAX = 2048
/** An older leader is asked again after this time, because it may have been upgraded. */
const ASK_AGAIN_MS = 60_000

type JoinedRequest = Extract<RpcRequest, { op: 'proposeAll' | 'proposePacked' }>

interface Write {
  readonly leader: string
  readonly record: Proposal
  readonly isSmall: boolean
  readonly deadline: Deadline
  readonly resolve: (result: CommandResult | Promise<CommandResult>) => void
  readonly reject: (error: unknown) => void
}

/** Sends the small writes that reach this node in one turn of the event loop, or while the `Gatherer` waits, to the leader as one request. */
export class ForwardedWrites {
  readonly #calls: LeaderCalls
  readonly #deadlines: Deadlines
  readonly #gatherer: Gatherer
  #waiting: Write[] = []
  #underWay = 0
  /** By request: until when the leader counts as not knowing it. */
  readonly #unknownUntil = { proposePacked: Number.NEGATIVE_INFINITY, proposeAll: Number.NEGATIVE_INFINITY }

  constructor(calls: LeaderCalls, deadlines: Deadlines) {
    this.#calls = calls
    this.#deadlines = deadlines
    this.#gatherer = new Gatherer(deadlines.clock, () => setImmediate(() => this.#flush()))
  }

  /** One attempt at `leader`. All records must have one origin. @throws TransportError, ConsensusError */
  send(leader: string, record: Write['record'], deadline: Deadline): Promise<CommandResult> {
    const bytes = bytesOf(record.command)
    const result = new Promise<CommandResult>((resolve, reject) => {
      this.#waiting.push({ leader, record, isSmall: bytes <= WRITE_BYTES_MAX, deadline, resolve, reject })
    })
    this.#gatherer.add(bytes, this.#underWay)
    return deadline.race(result, outcomeUnknown)
  }

  #flush(): void {
    const writes = this.#waiting
    this.#waiting = []
    this.#gatherer.taken()
    this.#sendInOrder(writes)
  }

  /** A client that sends several writes without waiting expects them in that order. */
  #sendInOrder(writes: readonly Write[]): void {
    const mayJoin = writes.length > 1 && this.#isKnown('proposeAll')
    const joined: Write[] = []
    for (const write of writes) {
      const joins = mayJoin && write.isSmall && !write.deadline.signal?.aborted
      if (!joins || joined.length >= WRITES_MAX || write.leader !== joined[0]?.leader)
        void this.#sendJoined(joined.splice(0))
      if (joins) joined.push(write)
      else
        write.resolve(this.#calls.call(write.leader, { op: 'propose', record: write.record }, write.deadline))
    }
    void this.#sendJoined(joined)
  }

  #isKnown(op: JoinedRequest['op']): boolean {
    return this.#deadlines.clock.now() >= this.#unknownUntil[op]
  }

  async #sendJoined(writes: readonly Write[]): Promise<void> {
    const [first] = writes
    if (first === undefined) return
    const request = this.#join(first.record, writes)
    const longest = this.#deadlines.begin({
      timeoutMs: Math.max(...writes.map(({ deadline }) => deadline.leftMs)),
    })
    this.#underWay += writes.length
    try {
      const outcomes = await this.#calls.call(first.leader, request, longest)
      writes.forEach(({ resolve, reject }, at) => {
        const outcome = outcomes[at]
        if (outcome === undefined) reject(outcomeUnknown())
        else if ('code' in outcome) reject(new RpcRefusal(outcome.code, outcome.message, ''))
        else resolve(outcome)
      })
    } catch (error) {
      // Only a leader that does not know the request drops it as a whole.
      if (isConsensusError(error, 'CST_PROPOSAL_DROPPED')) {
        this.#unknownUntil[request.op] = this.#deadlines.clock.now() + ASK_AGAIN_MS
        this.#sendInOrder(writes)
      } else for (const { reject } of writes) reject(error)
    }
    this.#underWay -= writes.length
    if (this.#underWay === 0) this.#gatherer.answered()
  }

  #join({ origin, acknowledged }: Proposal, writes: readonly Write[]): JoinedRequest {
    const sequences = writes.map(({ record }) => record.sequence)
    const commands = writes.map(({ record }) => record.command)
    const rulesIndexes = writes.map(({ record }) => record.rulesIndex ?? null)
    const packed = this.#isKnown('proposePacked') ? packWrites({ sequences, commands }) : null
    return packed === null
      ? { op: 'proposeAll', origin, acknowledged, sequences, commands, rulesIndexes }
      : { op: 'proposePacked', origin, acknowledged, packed, rulesIndexes }
  }
}

/** About how large the command is. Infinite unless it and its result are surely no larger. */
function bytesOf(command: Command): number {
  if (!('key' in command)) return Number.POSITIVE_INFINITY
  const session = 'session' in command ? command.session.length : 0
  return command.key.length + session + ('value' in command ? command.value.length : 0)
}
