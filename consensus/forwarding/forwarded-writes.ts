import { isConsensusError, outcomeUnknown } from '../errors.ts'
import type { Proposal } from '../state/codec.ts'
import type { Command, CommandResult } from '../state/types.ts'
import { RpcRefusal } from '../transport/rpc.ts'
import type { Deadline, Deadlines } from './deadline.ts'
import type { LeaderCalls } from './leader-calls.ts'

/** Together they keep a request far below the size of a network frame. */
const WRITES_MAX = 128
const WRITE_BYTES_MAX = 2048
/** An older leader is asked again after this time, because it may have been upgraded. */
const ASK_AGAIN_MS = 60_000

interface Write {
  readonly record: Proposal
  readonly deadline: Deadline
  readonly resolve: (result: CommandResult | Promise<CommandResult>) => void
  readonly reject: (error: unknown) => void
}

/** Sends the small writes that reach this node in one turn of the event loop to the leader as one request. */
export class ForwardedWrites {
  readonly #calls: LeaderCalls
  readonly #deadlines: Deadlines
  #open: { readonly leader: string; readonly writes: Write[] } | null = null
  #singlyUntil = Number.NEGATIVE_INFINITY

  constructor(calls: LeaderCalls, deadlines: Deadlines) {
    this.#calls = calls
    this.#deadlines = deadlines
  }

  /** One attempt at `leader`. All records must have one origin. @throws TransportError, ConsensusError */
  send(leader: string, record: Write['record'], deadline: Deadline): Promise<CommandResult> {
    const result = new Promise<CommandResult>((resolve, reject) => {
      if (this.#open?.leader !== leader || this.#open.writes.length >= WRITES_MAX) {
        const writes: Write[] = []
        this.#open = { leader, writes }
        setImmediate(() => this.#flush(leader, writes))
      }
      this.#open.writes.push({ record, deadline, resolve, reject })
    })
    return deadline.race(result, outcomeUnknown)
  }

  #flush(leader: string, writes: readonly Write[]): void {
    if (this.#open?.writes === writes) this.#open = null
    const mayJoin = writes.length > 1 && this.#deadlines.clock.now() >= this.#singlyUntil
    const joined: Write[] = []
    for (const write of writes) {
      if (mayJoin && isSmall(write.record.command) && !write.deadline.signal?.aborted) joined.push(write)
      else {
        // A client that sends several writes without waiting expects them in that order.
        void this.#sendJoined(leader, joined.splice(0))
        this.#sendAlone(leader, write)
      }
    }
    void this.#sendJoined(leader, joined)
  }

  #sendAlone(leader: string, { record, deadline, resolve }: Write): void {
    resolve(this.#calls.call(leader, { op: 'propose', record }, deadline))
  }

  async #sendJoined(leader: string, writes: readonly Write[]): Promise<void> {
    const [first] = writes
    if (first === undefined) return
    const { origin, acknowledged } = first.record
    const sequences = writes.map(({ record }) => record.sequence)
    const commands = writes.map(({ record }) => record.command)
    const rulesIndexes = writes.map(({ record }) => record.rulesIndex ?? null)
    const longest = this.#deadlines.begin({
      timeoutMs: Math.max(...writes.map(({ deadline }) => deadline.leftMs)),
    })
    try {
      const request = { op: 'proposeAll', origin, acknowledged, sequences, commands, rulesIndexes } as const
      const outcomes = await this.#calls.call(leader, request, longest)
      writes.forEach(({ resolve, reject }, at) => {
        const outcome = outcomes[at]
        if (outcome === undefined) reject(outcomeUnknown())
        else if ('code' in outcome) reject(new RpcRefusal(outcome.code, outcome.message, ''))
        else resolve(outcome)
      })
    } catch (error) {
      // Only a leader that does not know the request drops it as a whole.
      if (isConsensusError(error, 'CST_PROPOSAL_DROPPED')) {
        this.#singlyUntil = this.#deadlines.clock.now() + ASK_AGAIN_MS
        for (const write of writes) this.#sendAlone(leader, write)
      } else for (const { reject } of writes) reject(error)
    }
  }
}

/** Whether the command and its result are surely small. */
function isSmall(command: Command): boolean {
  if (!('key' in command)) return false
  const session = 'session' in command ? command.session.length : 0
  return command.key.length + session + ('value' in command ? command.value.length : 0) <= WRITE_BYTES_MAX
}
