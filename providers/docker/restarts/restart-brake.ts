import { type ConsensusClient, RESTART_PREFIX, textToKey } from '../../../consensus/client.ts'
import type { RestartBrake } from './restarter.ts'

/** How many containers the whole cluster may restart within `RESTART_SLOT_MS`. */
export const RESTARTS_MAX = 5
/** How long a restart counts against `RESTARTS_MAX`. */
export const RESTART_SLOT_MS = 5 * 60_000
/** Shortest time between restarts of two copies of one service, so that the first is back before the second stops. */
export const SERVICE_PAUSE_MS = 30_000

const TIMEOUT_MS = 5_000

/**
 * Limits how often the cluster restarts containers, with keys of the store that expire. A restart must create the key of its
 * service and one of a few keys that all services share. If one cannot be created because it exists, there is no restart.
 * Creating a key is a decision, so a node without a quorum restarts nothing, and two nodes never get the same key.
 */
export class ClusterRestartBrake implements RestartBrake {
  readonly #node: string
  readonly #client: Pick<ConsensusClient, 'propose' | 'read'>

  constructor(
    options: { readonly node: string },
    collaborators: { readonly client: Pick<ConsensusClient, 'propose' | 'read'> },
  ) {
    this.#node = options.node
    this.#client = collaborators.client
  }

  /**
   * Resolves with null if a container of this service may restart, or why not. @throws ConsensusError if the cluster cannot
   * decide
   */
  async ask(service: string, signal: AbortSignal): Promise<string | null> {
    const serviceKey = `${RESTART_PREFIX}service/${encodeURIComponent(service)}`
    if (!(await this.#take(serviceKey, SERVICE_PAUSE_MS, signal))) {
      return `a copy of ${service} was restarted less than ${SERVICE_PAUSE_MS / 1000} s ago`
    }
    const { view } = await this.#client.read('stale')
    const slots = Array.from({ length: RESTARTS_MAX }, (_, i) => `${RESTART_PREFIX}slot/${i + 1}`)
    const free = slots.filter((slot) => view.kvGet(textToKey(slot)) === undefined)
    for (const slot of free) if (await this.#take(slot, RESTART_SLOT_MS, signal)) return null
    // Nothing is restarted, so the next copy need not wait.
    await this.#client.propose(
      { type: 'kv.delete', key: textToKey(serviceKey) },
      { signal, timeoutMs: TIMEOUT_MS },
    )
    return `the cluster has restarted ${RESTARTS_MAX} containers in ${RESTART_SLOT_MS / 60_000} minutes`
  }

  async #take(key: string, ttlMs: number, signal: AbortSignal): Promise<boolean> {
    const { ok } = await this.#client.propose(
      {
        type: 'kv.set',
        key: textToKey(key),
        value: new TextEncoder().encode(this.#node),
        flags: 0n,
        cas: 0,
        ttlMs,
      },
      { signal, timeoutMs: TIMEOUT_MS },
    )
    return ok
  }
}
