import { compareVersions } from '../../../discovery/catalog/delta.ts'
import type { Catalog, RecordVersion } from '../../../discovery/catalog/types.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { abortable } from '../../../runtime/wait.ts'
import type { Host } from '../../contract/host.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'

const REPORT = 'traefik-fetched'
const LOOK_MS = 50
/** A Traefik that has not polled for this long counts as gone, and nobody waits longer for one. */
const SILENT_MS = 15_000
/** Traefik applies a document up to `providersThrottleDuration` after it has fetched it. This is the default of that. */
const APPLY_MS = 2000
/** A node that cannot tell, such as one of an earlier release, gets Traefik's default `pollInterval`. */
const UNKNOWN_MS = 5000

interface HandoverCollaborators extends Pick<Host, 'node' | 'reports' | 'membership'> {
  readonly clock: Timers
  readonly catalog: Pick<Catalog, 'node'>
  /** The version of this node's record that the others get. */
  readonly published: () => RecordVersion
  /** Null while the provider is off on this node. */
  readonly traefik: Pick<ReloadableTraefik, 'traefikPolls' | 'latest'> | null
}

/** Tells when every Traefik of the cluster routes by what this node has registered. Each agent knows only its own pollers. */
export class Handover {
  readonly #with: HandoverCollaborators

  /** Also answers the other nodes. */
  constructor(collaborators: HandoverCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (question, _from, signal) => {
      const { node, incarnation, sequence } = Object(question)
      return this.#fetched(
        String(node),
        { incarnation: Number(incarnation), sequence: Number(sequence) },
        signal,
      )
    })
  }

  /** Resolves when that holds for the record as it is now, and after some 20 s in any case. @throws the reason of the signal */
  async applied(signal: AbortSignal): Promise<void> {
    const { node, reports, membership, published, clock } = this.#with
    const began = clock.now()
    const question = { node, ...published() }
    const { answers, missing } = await reports.askAll(
      membership.members().filter(({ status }) => status === 'alive' || status === 'suspect'),
      { name: REPORT, question: () => question, read: Boolean, timeoutMs: SILENT_MS + 2000, signal },
    )
    if (missing.size > 0) await this.#pause(began + UNKNOWN_MS - clock.now(), signal)
    if (missing.size > 0 || answers.values().some(Boolean)) await this.#pause(APPLY_MS, signal)
    signal.throwIfAborted()
  }

  /** Waits until the pollers of this agent have a document with that version of a node's record. False if nobody polls it. */
  async #fetched(node: string, version: RecordVersion, signal: AbortSignal): Promise<boolean> {
    const { traefik, catalog, clock } = this.#with
    const pollers = () => traefik?.traefikPolls().filter(({ agoMs }) => agoMs < SILENT_MS) ?? []
    if (traefik === null || pollers().length === 0) return false
    // The catalog may keep changing, so each document since that version counts, and not only the latest.
    const good = new Set<string | null>()
    for (const end = clock.now() + SILENT_MS; clock.now() < end; await this.#pause(LOOK_MS, signal)) {
      const known = catalog.node(node)?.record.version
      if (known === undefined || compareVersions(known, version) < 0) continue
      const polls = pollers()
      for (const { local } of polls) good.add((await traefik.latest(local ?? undefined)).etag)
      if (polls.every(({ etag }) => good.has(etag))) break
    }
    return true
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#with.clock.after(Math.max(0, ms), resolve)
    return abortable(promise, signal).finally(() => timer.cancel())
  }
}
