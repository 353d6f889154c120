import { randomUUID } from 'node:crypto'
import type { Logger } from 'pino'
import type { ConsensusClient, HeldLease, KvEntry, KvOperation } from '../../../consensus/client.ts'
import { parseLike } from '../../../consensus/records/json.ts'
import { RecordMap } from '../../../consensus/records/record-map.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { Challenge } from '../ordering/solver.ts'

/** A challenge that nobody withdraws is removed after this long. The next holder of the lease presents it anew. */
export const OPEN_MS_MAX = 600_000
/** Beyond this, the oldest make room. */
export const OPEN_MAX = 256
const RETRY_MS = 10_000
/** A token is base64url (RFC 8555, section 8.3). It comes from the CA and goes into a rule of Traefik. */
const TOKEN = /^[\w-]{1,256}$/
const NAME = /^[a-z0-9.-]{1,253}$/

/** A challenge in the replicated state. */
export interface OpenChallenge extends Challenge {
  readonly modifyIndex: number
  /** When this node first saw this write, in monotonic milliseconds. */
  readonly seenAt: number
}

interface OpenChallengesCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'watch' | 'propose'>
  readonly timers: Timers
  readonly log: Logger
  readonly onChange: () => void
}

/** The HTTP-01 challenges that the cluster answers now. Every node removes those that are too old, so none needs a holder for that. */
export class OpenChallenges {
  readonly #prefix: string
  readonly #with: OpenChallengesCollaborators
  readonly #records: RecordMap<OpenChallenge>
  readonly #expiry: Loop

  /** @param prefix of the keys, in ASCII */
  constructor(prefix: string, collaborators: OpenChallengesCollaborators) {
    const { client, timers, log } = collaborators
    this.#prefix = prefix
    this.#with = collaborators
    this.#expiry = new Loop(
      { retryMs: RETRY_MS },
      {
        step: (signal) => this.#expire(signal),
        failed: (err) => log.debug({ err }, 'cannot remove old challenges, trying again'),
        timers,
      },
    )
    const onChange = (): void => {
      this.#expiry.wake()
      collaborators.onChange()
    }
    this.#records = new RecordMap(
      { prefix, decode: (entry, token) => this.#decode(entry, token) },
      { client, log, onChange },
    )
  }

  /** By token. */
  get values(): ReadonlyMap<string, OpenChallenge> {
    return this.#records.values
  }

  async start(): Promise<void> {
    await this.#records.start()
    this.#expiry.start()
  }

  async stop(): Promise<void> {
    await this.#expiry.stop()
    await this.#records.stop()
  }

  /** @throws Error if a challenge is malformed or the lease has passed on, ConsensusError */
  async open(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void> {
    if (challenges.length > OPEN_MAX || !challenges.every(isSound))
      throw new Error('the challenges are too many, or one has a malformed token or name')
    const others = [...this.values.values()]
      .filter(({ token }) => !challenges.some((each) => each.token === token))
      .sort((a, b) => b.modifyIndex - a.modifyIndex)
    const writes = challenges.map(({ name, token, keyAuthorization }): KvOperation => {
      // The store ignores a write of the same bytes, and each write must begin the time anew.
      const value = Buffer.from(JSON.stringify({ name, keyAuthorization, write: randomUUID() }))
      return { verb: 'set', key: this.#prefix + token, value, flags: 0n }
    })
    await this.#write(
      [...this.#removing(others.slice(OPEN_MAX - challenges.length)), ...writes],
      lease,
      signal,
    )
  }

  /** @throws Error if the lease has passed on, ConsensusError */
  close(challenges: readonly Challenge[], lease: HeldLease, signal: AbortSignal): Promise<void> {
    return this.#write(this.#removing(challenges.filter(isSound)), lease, signal)
  }

  #removing(challenges: readonly Challenge[]): readonly KvOperation[] {
    return challenges.map(({ token }) => ({ verb: 'delete', key: this.#prefix + token }))
  }

  async #write(writes: readonly KvOperation[], { guard }: HeldLease, signal: AbortSignal): Promise<void> {
    const { ok } = await this.#with.client.propose(
      { type: 'kv.txn', operations: [guard, ...writes] },
      { signal },
    )
    if (!ok) throw new Error('this node no longer holds the lease certificates')
  }

  #decode({ value, modifyIndex }: KvEntry, token: string): OpenChallenge | null {
    const stored = parseLike({ name: '', keyAuthorization: '' }, value)
    if (stored === null || !isSound({ ...stored, token })) return null
    return { ...stored, token, modifyIndex, seenAt: this.#with.timers.now() }
  }

  async #expire(signal: AbortSignal): Promise<number> {
    const leftMs = ({ seenAt }: OpenChallenge) => seenAt + OPEN_MS_MAX - this.#with.timers.now()
    const open = [...this.values.values()]
    // The index spares a challenge that was presented again meanwhile.
    const operations = open
      .filter((each) => leftMs(each) <= 0)
      .map(
        ({ token, modifyIndex: index }): KvOperation => ({
          verb: 'delete-cas',
          key: this.#prefix + token,
          index,
        }),
      )
    if (operations.length === 0) return Math.min(...open.map(leftMs))
    await this.#with.client.propose({ type: 'kv.txn', operations }, { signal })
    return RETRY_MS
  }
}

function isSound({ name, token }: Challenge): boolean {
  return TOKEN.test(token) && NAME.test(name)
}
