import type { Logger } from 'pino'
import type { Counter, Registry } from 'prom-client'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import type { Catalog } from '../../../discovery/catalog/types.ts'
import { coarseTimers } from '../../../runtime/coarse-timers.ts'
import { fixedRateLoop, type Loop } from '../../../runtime/loop.ts'
import { MetricGroup } from '../../../runtime/metrics.ts'
import { type SessionEnd, SessionFaults } from './session-faults.ts'

/** Times in milliseconds. Every one has a default. */
interface SessionInvalidationOptions {
  /** How often sessions are checked. Default 500. */
  readonly everyMs?: number
  /** How long a check or a node may be missing. Default 15,000. */
  readonly graceMs?: number
  /** How long a new leader waits, because it may still have to hear what happened while nobody reached it. Default 3,000. */
  readonly settleMs?: number
  /** Pause after a session could not be ended. Default 2,000. */
  readonly retryMs?: number
}

/** `now`: a monotonic clock in milliseconds. */
interface SessionInvalidationCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'status'>
  readonly catalog: Pick<Catalog, 'node' | 'nodes' | 'synced'>
  readonly now: () => number
  readonly log: Logger
  readonly metrics?: Registry
}

const PROPOSAL_TIMEOUT_MS = 2000
/** If this many runs in a row did not happen, the process stood still. */
const PAUSE_RUNS = 10

/**
 * Ends sessions that have lost what they depend on. A session holds locks, and it names a node and checks (`session-checks.ts`).
 * Every node regularly compares the sessions with its catalog (`session-faults.ts`). The leader alone acts on it: it destroys
 * the session through the log, which releases its locks on every node. Sessions whose TTL runs out are ended elsewhere, by
 * `consensus/expiry`.
 */
export class SessionInvalidation {
  readonly #everyMs: number
  readonly #loop: Loop
  readonly #settleMs: number
  readonly #retryMs: number
  readonly #with: SessionInvalidationCollaborators
  readonly #faults: SessionFaults
  readonly #ended: Counter<'reason'>
  #lastRunAt = Number.NEGATIVE_INFINITY
  /** Since when this node leads; null while it does not. */
  #leadsSince: number | null = null
  #retryAt = Number.NEGATIVE_INFINITY

  constructor(options: SessionInvalidationOptions, collaborators: SessionInvalidationCollaborators) {
    this.#everyMs = options.everyMs ?? 500
    this.#settleMs = options.settleMs ?? 3000
    this.#retryMs = options.retryMs ?? 2000
    this.#with = collaborators
    this.#loop = fixedRateLoop(this.#everyMs, {
      timers: coarseTimers,
      step: (signal) => this.check(signal),
      failed: (err) => collaborators.log.error({ err }, 'looking for sessions to end failed'),
    })
    this.#faults = new SessionFaults({ graceMs: options.graceMs ?? 15_000 })
    this.#ended = new MetricGroup(collaborators.metrics, 'constellation_sessions_').counter(
      'invalidated_total',
      'Sessions this node ended as leader: node-failed, node-missing, check-critical, check-missing',
      ['reason'],
    )
  }

  async start(): Promise<void> {
    this.#loop.start(this.#everyMs)
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Checks all sessions once. Resolves when those that must end have ended, or the attempt is given up. */
  async check(signal: AbortSignal): Promise<void> {
    const { client, catalog } = this.#with
    const now = this.#with.now()
    const paused = now - this.#lastRunAt > PAUSE_RUNS * this.#everyMs
    this.#lastRunAt = now
    if (paused) this.#faults.restart()
    const { view } = await client.read('stale')
    this.#faults.observe(catalog, view.sessions(), now)
    const leads = client.status().role === 'leader'
    if (!leads) this.#leadsSince = null
    else if (this.#leadsSince === null || paused) this.#leadsSince = now
    if (this.#leadsSince === null || now - this.#leadsSince < this.#settleMs) return
    if (!catalog.synced || now < this.#retryAt) return
    for (const end of this.#faults.toEnd(view.sessions(), catalog, now)) {
      if (client.status().role !== 'leader' || !(await this.#end(end, signal))) return
    }
    // To end many sessions takes time, and that is not a pause.
    this.#lastRunAt = this.#with.now()
  }

  /** Resolves with false if the session could not be ended now. */
  async #end({ id, node, fault }: SessionEnd, signal: AbortSignal): Promise<boolean> {
    const { client, log } = this.#with
    const reason = fault.kind
    try {
      const options = { timeoutMs: PROPOSAL_TIMEOUT_MS, signal }
      await client.propose({ type: 'session.destroy', id }, options)
    } catch (err) {
      if (!isConsensusError(err)) throw err
      this.#lastRunAt = this.#with.now()
      this.#retryAt = this.#lastRunAt + this.#retryMs
      log.debug({ session: id, err }, 'a session could not be ended; trying again')
      return false
    }
    this.#ended.inc({ reason })
    log.info({ session: id, node, ...fault }, `session ended: ${TEXTS[reason]}`)
    return true
  }
}

const TEXTS: Readonly<Record<SessionEnd['fault']['kind'], string>> = {
  'node-missing': 'its node is gone',
  'node-failed': 'its node failed',
  'check-missing': 'a check it depends on is gone',
  'check-critical': 'a check it depends on is critical',
}
