import type { ConsensusClient } from '../client.ts'
import { EMPTY_CONFIGURATION, initialConfiguration } from '../raft/configuration.ts'
import { StateMachine } from '../state/state-machine.ts'
import type { Seal } from '../state/types.ts'
import type { LogStore, StoreIdentity } from '../storage/log-store.ts'
import type { EngineName } from './types.ts'

/** A sealed log still gets some entries without effect. The next log begins beyond them, so that no index goes back. */
const INDEX_GAP = 1_000_000

/** One node on one engine. `ConsensusNode` describes the life cycle. */
export interface Engine {
  readonly client: ConsensusClient
  readonly state: StateMachine
  /** Null until this node belongs to a cluster. */
  readonly identity: StoreIdentity | null
  /** Only with Raft: the ids of its members at the end of the log. */
  readonly nodes?: readonly string[]
  /** Only with Raft: `Replica.leadIfAlone`. */
  leadIfAlone?(): void
  open(): Promise<void>
  start(): Promise<void>
  handOver(): Promise<void>
  stop(): Promise<void>
  peerLost(peer: string): void
}

/** What the log of an era begins with. */
export interface Heritage extends Pick<Seal, 'members' | 'term'> {
  readonly state: StateMachine
}

/**
 * An era is the time of one log. Each move begins the next one; a cluster founded on Raft begins with 0, on etcd with 1.
 * A takeover skips to the first era of its round (`pair/rounds.ts`).
 */
export function engineOf(era: number): EngineName {
  return era % 2 === 0 ? 'raft' : 'etcd'
}

/** The beginning of the next log. It is the same on every node, because nothing changes a sealed state. */
export async function heritageOf(sealed: StateMachine, { index, members, term }: Seal): Promise<Heritage> {
  const state = await StateMachine.restore(sealed.snapshot())
  state.seal = null
  state.skip(index + INDEX_GAP)
  return { state, members, term: term + 1 }
}

/** Replaces all that an open store holds, in one durable step: by the beginning of a Raft log, or by no log. @throws ConsensusError */
export function beginEra(store: LogStore, identity: StoreIdentity, heritage: Heritage | null): Promise<void> {
  const { state, term } = heritage ?? { state: new StateMachine(), term: 0 }
  const configuration = heritage === null ? EMPTY_CONFIGURATION : initialConfiguration(heritage.members)
  const index = state.appliedIndex
  return store.initialise(identity, { index, term, configuration }, state.snapshot(), {
    term,
    vote: '',
    commit: index,
  })
}
