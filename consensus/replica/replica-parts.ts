import { randomUUID } from 'node:crypto'
import { allExpiries } from '../expiry/expiry.ts'
import { KeyExpiry } from '../expiry/key-expiry.ts'
import { SessionExpiry } from '../expiry/session-expiry.ts'
import { StandingRenewals } from '../expiry/standing-renewals.ts'
import { decidedAutopilot } from '../members/autopilot.ts'
import { cordonedNodes, drainingNodes } from '../members/cordon.ts'
import { MemberOrders } from '../members/member-orders.ts'
import { Members } from '../members/members.ts'
import { isVoter } from '../raft/configuration.ts'
import { PACE, RAFT_DEFAULTS } from '../raft/options.ts'
import type { Raft } from '../raft/raft.ts'
import { Snapshots } from '../snapshots/snapshots.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { LogRecord } from '../state/types.ts'
import type { StoredState } from '../storage/log-store.ts'
import { PatientStore } from '../storage/patient-store.ts'
import { PeerWire } from '../transport/peer-wire.ts'
import { AppendPacer } from './append-pacer.ts'
import { Applier } from './applier.ts'
import { AwaitedFollowers } from './awaited-followers.ts'
import { Belonging } from './belonging.ts'
import { Driver } from './driver.ts'
import { yieldToFullDisk } from './full-disk.ts'
import { Inbox } from './inbox.ts'
import { LeaderDuties } from './leader-duties.ts'
import { LogWriter } from './log-writer.ts'
import { Outbox } from './outbox.ts'
import { Participation } from './participation.ts'
import { ProposalIntake } from './proposal-intake.ts'
import { Proposals } from './proposals.ts'
import { ReadConfirmations } from './read-confirmations.ts'
import { ReadLease } from './read-lease.ts'
import type { ReplicaCollaborators, ReplicaOptions } from './replica-options.ts'
import { readReplica } from './replica-reading.ts'
import { ReplicaStatus } from './replica-status.ts'
import { SuccessionNotices } from './succession.ts'

/** A node counts as silent after this many times the shortest election timeout. */
const ALIVE_ELECTIONS = 2
/** Ticks before an undelivered snapshot is sent again. */
const SNAPSHOT_RETRY_TICKS = 10

/** What the parts tell the replica. */
interface ReplicaHooks {
  /** This node no longer takes part: everything that waits must be rejected. */
  readonly onEnd: () => void
  /** Starts the protocol with what is stored. */
  readonly takePart: (stored: StoredState) => Promise<void>
  /** This node has begun or ceased to lead. */
  readonly leadershipChanged: (term: number) => void
}

export type ReplicaParts = ReturnType<typeof composeReplica>

/**
 * Creates the parts of a replica and connects them. A part that needs a later one gets a function that finds it, such as
 * `raft` or `isLeader`.
 */
export function composeReplica(
  options: Required<ReplicaOptions>,
  collaborators: ReplicaCollaborators,
  hooks: ReplicaHooks,
) {
  const { nodeId, tickMs, diskRetryMs } = options
  const { clock, log, metrics, transport } = collaborators
  const electionMs = RAFT_DEFAULTS.electionTicks * tickMs
  const raft = (): Raft | null => driver.raft
  const isLeader = (): boolean => driver.isLeader
  const pump = (): void => driver.pump()
  const state = (): StateMachine => applier.state
  const cordoned = () => cordonedNodes(state())
  const clusterId = (): string | null => belonging.identity?.clusterId ?? null
  const noticeStatus = (): void => status.notice()
  const listenerFailed = (error: unknown) =>
    log.error({ err: error }, 'a listener of the replicated state failed')

  // What is stored, and what ends the node if that fails.
  const participation = new Participation({ ...collaborators, onEnd: hooks.onEnd })
  const proposals: Proposals = new Proposals(() => intake.answered())
  const fullDisk = yieldToFullDisk({ raft, proposals, noticeStatus, metrics, log })
  const store = new PatientStore({ retryMs: diskRetryMs }, collaborators.store, fullDisk)
  const belonging = new Belonging(options, { store, participation, log, takePart: hooks.takePart })
  const retryMs = SNAPSHOT_RETRY_TICKS * tickMs
  const snapshots = new Snapshots({ ...options, retryMs }, { ...collaborators, store })
  const writer = new LogWriter({ ...collaborators, store, snapshotSaved: () => snapshots.saved() })

  // What is applied and read, and what expires.
  const readLease = new ReadLease(electionMs, clock)
  const reads = new ReadConfirmations(readLease)
  const propose = (record: Omit<LogRecord, 'at'>): Promise<unknown> => intake.propose(record)
  const expiring = { ...collaborators, state, isLeader, propose }
  const sessions = new SessionExpiry(`${nodeId}/expiry/${randomUUID()}`, expiring)
  const keys = new KeyExpiry(`${nodeId}/key-expiry/${randomUUID()}`, expiring)
  const expiry = allExpiries([sessions, keys])
  const fail = (error: Error) => participation.fail(error)
  const results = { proposals, expiry, readLease, snapshots, metrics, log }
  const applier = new Applier({ ...results, listenerFailed, fail })

  // What this node does while it leads.
  const askedEvery = { voterMs: PACE.heartbeatTicks * tickMs, learnerMs: PACE.learnerHeartbeatTicks * tickMs }
  const askedEveryMs = (node: string): number => {
    const protocol = raft()
    if (protocol === null || !protocol.progress.has(node)) return Number.POSITIVE_INFINITY
    return isVoter(protocol.configuration, node) ? askedEvery.voterMs : askedEvery.learnerMs
  }
  const standing = new StandingRenewals({ clock, state, askedEveryMs, prolong: (id) => sessions.prolong(id) })
  const members = new Members(
    { ...options, aliveMs: ALIVE_ELECTIONS * electionMs, askedEvery },
    {
      ...collaborators,
      raft,
      cordoned,
      autopilot: () => decidedAutopilot(state()),
      limits: () => options.limitsIn?.(state()) ?? options,
    },
  )
  const duties = new LeaderDuties(
    { tickMs, pauseMs: electionMs },
    { transport, isLeader, expiry, members, writer, log },
  )
  const onStatus = (listener: () => void): (() => void) => status.listen(listener)
  const orders = new MemberOrders({ members, participation, applier, isLeader, onStatus, pump })

  // What comes in, the loop that drives the protocol, and what goes out.
  const wire = new PeerWire(nodeId)
  const inbox = new Inbox(nodeId, {
    wire,
    raft,
    clusterId,
    appliedIndex: () => state().appliedIndex,
    participation,
    snapshots,
    writer,
    notices: new SuccessionNotices(collaborators),
    metrics,
    log,
    step: (raft, message) => driver.step(raft, message),
  })
  const awaited = new AwaitedFollowers(clock, raft)
  const pacer = new AppendPacer(clock, (follower) => awaited.has(follower))
  const outbox = new Outbox({
    wire,
    clusterId,
    transport,
    snapshots,
    participation,
    pacer,
    metrics,
    onReported: pump,
  })
  const outputs = { store, writer, outbox, applier, reads }
  const inputs = { duties, members, standing, awaited, snapshots, clock }
  const { mayLead = () => true } = collaborators
  const driver = new Driver({ participation, ...outputs, ...inputs, mayLead, noticeStatus })
  const accepting = { participation, driver, store, writer, proposals }
  const intake = new ProposalIntake({ ...accepting, wire, clock, state, metrics })
  const shown = { participation, driver, store, members, readLease, transport, metrics, log }
  const status = new ReplicaStatus(nodeId, {
    ...shown,
    clusterId,
    cordoned,
    draining: () => drainingNodes(state()),
    leadershipChanged: hooks.leadershipChanged,
    listenerFailed,
  })
  metrics?.observe(() => readReplica(driver.raft, driver.isLeader, { proposals, reads, writer }))
  return {
    participation,
    store,
    belonging,
    proposals,
    intake,
    readLease,
    reads,
    sessions,
    standing,
    expiry,
    members,
    orders,
    snapshots,
    writer,
    applier,
    inbox,
    awaited,
    pacer,
    duties,
    driver,
    status,
  }
}
