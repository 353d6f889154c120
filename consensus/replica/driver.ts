import type { Clock } from '../../runtime/clock.ts'
import { lostEntries } from '../errors.ts'
import type { StandingRenewals } from '../expiry/standing-renewals.ts'
import type { Members } from '../members/members.ts'
import { allVoters } from '../raft/configuration.ts'
import type { Raft } from '../raft/raft.ts'
import { LostEntriesError, type Message } from '../raft/types.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import type { PatientStore } from '../storage/patient-store.ts'
import type { Applier } from './applier.ts'
import type { AwaitedFollowers } from './awaited-followers.ts'
import type { LeaderDuties } from './leader-duties.ts'
import type { LogWriter } from './log-writer.ts'
import type { Outbox } from './outbox.ts'
import type { Participation } from './participation.ts'
import type { ReadConfirmations } from './read-confirmations.ts'

interface DriverCollaborators {
  readonly participation: Pick<Participation, 'hasEnded' | 'failure' | 'fail'>
  readonly store: Pick<PatientStore, 'full'>
  readonly writer: Pick<LogWriter, 'add' | 'hasQueued' | 'writeNext' | 'tick' | 'isStalled'>
  readonly outbox: Outbox
  readonly applier: Pick<Applier, 'adopt' | 'apply' | 'tick'>
  readonly reads: Pick<ReadConfirmations, 'settle'>
  readonly duties: Pick<LeaderDuties, 'ticked' | 'noticePause' | 'perform'>
  readonly members: Pick<Members, 'heard' | 'lost'>
  readonly standing: Pick<StandingRenewals, 'heard'>
  readonly awaited: Pick<AwaitedFollowers, 'heard'>
  readonly snapshots: Pick<Snapshots, 'expire'>
  readonly clock: Clock
  readonly mayLead: () => boolean
  readonly noticeStatus: () => void
}

/**
 * The loop around the pure protocol core. Ticks, messages, proposals and reads go into the core. After each of them
 * `pump` takes the core's output, a `Ready`, and persists, sends and applies it, until the core has nothing more to do
 * but wait for the disk.
 *
 * What must be durable before what is sent follows from what the receiver concludes. A vote, a request for votes and an
 * acknowledgement of entries are promises that must survive a crash. They leave only when the write with that term,
 * vote and those entries is on the disk (`messagesAfterPersist`). Otherwise a follower could acknowledge entry 9, crash
 * before it is written, and restart without it. The leader would have counted it, and committed an entry that no quorum
 * has. All other messages leave at once: a leader sends entries while its own disk still writes them, and counts itself
 * for the quorum only when that is done. An entry is applied when it is committed and durable here.
 *
 * One write is under way at a time. Meanwhile the next one accumulates, so many proposals share one sync.
 */
export class Driver {
  readonly #with: DriverCollaborators
  #raft: Raft | null = null
  #writing: Promise<void> | null = null
  #pumping = false
  #lastContact = Number.NEGATIVE_INFINITY

  constructor(collaborators: DriverCollaborators) {
    this.#with = collaborators
  }

  /** Null until this node belongs to a cluster. */
  get raft(): Raft | null {
    return this.#raft
  }

  /** Id of the leader as far as this node knows, or ''. */
  get leader(): string {
    return this.#with.participation.hasEnded ? '' : (this.#raft?.leader ?? '')
  }

  get isLeader(): boolean {
    return !this.#with.participation.hasEnded && this.#raft?.role === 'leader'
  }

  /** Milliseconds since the last message of the leader; 0 on the leader. */
  get lastContactMs(): number {
    return this.isLeader ? 0 : this.#with.clock.now() - this.#lastContact
  }

  /** Starts to drive `raft`. */
  drive(raft: Raft): void {
    this.#raft = raft
    this.leadIfAlone()
  }

  get #canCampaign(): boolean {
    const { store, writer, mayLead } = this.#with
    return store.full === null && !writer.isStalled && mayLead()
  }

  /** The only voter need not wait for an election timeout: nobody else can lead. */
  leadIfAlone(): void {
    const raft = this.#raft
    if (raft === null || this.#with.participation.hasEnded) return
    raft.canCampaign = this.#canCampaign
    if (raft.isVoter() && allVoters(raft.configuration).length === 1) raft.campaign()
    this.pump()
  }

  /** Resolves when nothing is being written. */
  async written(): Promise<void> {
    await this.#writing
  }

  /** One unit of time passed. */
  tick(): void {
    const { participation, snapshots, duties, writer, clock } = this.#with
    const raft = this.#raft
    if (raft === null || participation.hasEnded) return
    const now = clock.now()
    snapshots.expire(now)
    duties.ticked(now)
    writer.tick()
    raft.canCampaign = this.#canCampaign
    try {
      this.#with.applier.tick(raft)
      raft.tick()
      if (this.isLeader) duties.perform(raft, now)
    } catch (error) {
      participation.fail(error as Error)
      return
    }
    this.pump()
  }

  /** Hands a message from another node to the protocol. */
  step(raft: Raft, message: Message): void {
    const { participation, duties, members, standing, awaited, clock } = this.#with
    const { from } = message
    if (this.isLeader) {
      // After a pause of the process, messages may be read before the tick that notices the pause.
      duties.noticePause(clock.now())
      members.heard(from)
      standing.heard(from)
      awaited.heard(message)
    }
    try {
      raft.step(message)
    } catch (error) {
      participation.fail(error instanceof LostEntriesError ? lostEntries(error) : (error as Error))
      return
    }
    if (raft.leader === from) this.#lastContact = clock.now()
    this.pump()
  }

  /** The connection to a peer broke, or the failure detector gave it up. */
  peerLost(peer: string): void {
    const raft = this.#raft
    if (raft === null || this.#with.participation.hasEnded) return
    this.#with.members.lost(peer)
    raft.reportUnreachable(peer)
    if (raft.leader === peer) raft.leaderUnreachable()
    this.pump()
  }

  /** `Raft.hurryElection`. */
  hurryElection(): void {
    if (this.#with.participation.hasEnded) return
    this.#raft?.hurryElection()
    this.pump()
  }

  /** Persists, sends and applies until the protocol has nothing more to do but wait for the disk. */
  pump(): void {
    const { participation, applier, writer, outbox, reads, noticeStatus } = this.#with
    const raft = this.#raft
    if (raft === null || this.#pumping || participation.hasEnded) return
    this.#pumping = true
    try {
      while (raft.hasReady() && !participation.hasEnded) {
        const ready = raft.ready()
        const records = ready.snapshot === null ? null : applier.adopt(ready.snapshot)
        writer.add(ready, records)
        // The disk can work on the new entries while they are sent, and while the committed ones are applied.
        if (ready.entries.length > 0 && records === null) this.#startWriting(raft)
        for (const message of ready.messages) outbox.send(raft, message)
        // Before anything is applied: a lease must not outlive the configuration it was granted under, and applying a
        // new one drops it.
        for (const read of ready.reads) reads.settle(read)
        applier.apply(raft, ready.committed)
      }
    } catch (error) {
      participation.fail(error as Error)
    } finally {
      this.#pumping = false
    }
    noticeStatus()
    this.#startWriting(raft)
  }

  #startWriting(raft: Raft): void {
    const { participation, writer } = this.#with
    if (writer.hasQueued && this.#writing === null && participation.failure === null) {
      this.#writing = this.#writeAll(raft).finally(() => {
        this.#writing = null
      })
    }
  }

  async #writeAll(raft: Raft): Promise<void> {
    const { participation, writer, outbox } = this.#with
    try {
      while (writer.hasQueued && participation.failure === null) {
        for (const { token, messagesAfterPersist } of await writer.writeNext()) {
          raft.persisted(token)
          for (const message of messagesAfterPersist) outbox.send(raft, message)
        }
        this.pump()
      }
    } catch (error) {
      participation.fail(error as Error)
    }
  }
}
