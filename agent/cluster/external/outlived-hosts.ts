import type { Logger } from 'pino'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import { coarseTimers } from '../../../runtime/coarse-timers.ts'
import { fixedRateLoop, type Loop } from '../../../runtime/loop.ts'
import { retractOperations } from './declaration.ts'
import { nodeKey } from './keys.ts'

const EVERY_MS = 5000
const PROPOSAL_TIMEOUT_MS = 2000
/** How long after its agent has left a host keeps what is declared about it. It is longer than a restart takes. */
const LEFT_MS = 60_000

/** `now`: a monotonic clock in milliseconds. */
interface OutlivedHostsCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'status'>
  /** Names of the external nodes whose agent left or was forgotten. */
  readonly catalog: { readonly outlived: ReadonlySet<string> }
  readonly now: () => number
  readonly log: Logger
}

/**
 * Takes back what was declared about a host whose agent has left for good, as Consul does, because nobody else reports whether
 * the host is alive. Only the leader does this.
 */
export class OutlivedHosts {
  readonly #with: OutlivedHostsCollaborators
  readonly #since = new Map<string, number>()
  readonly #loop: Loop

  constructor(collaborators: OutlivedHostsCollaborators) {
    this.#with = collaborators
    this.#loop = fixedRateLoop(EVERY_MS, {
      timers: coarseTimers,
      step: (signal) => this.check(signal),
      failed: (err) => collaborators.log.error({ err }, 'looking for hosts whose agent left failed'),
    })
  }

  async start(): Promise<void> {
    this.#loop.start(EVERY_MS)
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Checks once. Resolves when the declarations are taken back, or the attempt is given up. */
  async check(signal: AbortSignal): Promise<void> {
    const { client, catalog, now } = this.#with
    const { outlived } = catalog
    for (const name of this.#since.keys()) if (!outlived.has(name)) this.#since.delete(name)
    for (const name of outlived) if (!this.#since.has(name)) this.#since.set(name, now())
    for (const [name, since] of this.#since) {
      if (client.status().role !== 'leader') return
      if (now() - since >= LEFT_MS && !(await this.#takeBack(name, signal))) return
    }
  }

  /** Resolves with false if the cluster cannot commit it now. */
  async #takeBack(node: string, signal: AbortSignal): Promise<boolean> {
    const { client, log } = this.#with
    const { view } = await client.read('stale')
    const key = nodeKey(node)
    const host = view.kvGet(key)
    if (host === undefined) return true
    const retract = retractOperations(view, { node, serviceId: '', checkId: '' })
    try {
      const { transaction } = await client.propose(
        // This fails if the host was declared again meanwhile.
        { type: 'kv.txn', operations: [{ verb: 'check-index', key, index: host.modifyIndex }, ...retract] },
        { timeoutMs: PROPOSAL_TIMEOUT_MS, signal },
      )
      if (transaction?.errors.length === 0)
        log.info({ node }, 'the external registrations of a host are removed: its agent left')
      return true
    } catch (err) {
      if (!isConsensusError(err)) throw err
      log.debug({ node, err }, 'the external registrations of a host could not be removed; trying again')
      return false
    }
  }
}
