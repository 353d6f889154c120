import { compareVersions } from '../../../discovery/catalog/delta.ts'
import type { Catalog, RecordVersion } from '../../../discovery/catalog/types.ts'
import type { Poll } from '../../../providers/traefik/polls/polls.ts'
import type { Timers } from '../../../runtime/clock.ts'
import { wait } from '../../../runtime/wait.ts'
import type { Host } from '../../contract/host.ts'
import type { hasApplied } from './applied-route.ts'
import type { ReloadableTraefik } from './reloadable-traefik.ts'

const REPORT = 'traefik-fetched'
const LOOK_MS = 25
/** A Traefik that has not polled for this long counts as gone, and nobody waits longer for one. */
const SILENT_MS = 15_000
/** Traefik applies a document up to `providersThrottleDuration` after it has fetched it. This is the default of that. */
const APPLY_MS = 2000
/** A node that cannot tell, such as one of an earlier release, gets Traefik's default `pollInterval`. */
const UNKNOWN_MS = 5000
/** How long a node without a Traefik waits to hear of a change, which its DNS answers and tunnels follow. */
const GOSSIP_MS = 500

/** False: no Traefik polls the node. True: its Traefiks have fetched the change, or had their time. `applied`: they route by it. */
type Answer = boolean | 'applied'

interface HandoverCollaborators extends Pick<Host, 'node' | 'reports' | 'membership'> {
  readonly clock: Timers
  readonly catalog: Pick<Catalog, 'node'>
  /** The version of this node's record that the others get. */
  readonly published: () => RecordVersion
  /** Null while the provider is off on this node. */
  readonly traefik: Pick<ReloadableTraefik, 'traefikPolls' | 'latest'> | null
  readonly hasApplied: typeof hasApplied
}

/** Tells when every Traefik of the cluster routes by what this node has registered. Each agent knows only its own pollers. */
export class Handover {
  readonly #with: HandoverCollaborators

  /** Also answers the other nodes. */
  constructor(collaborators: HandoverCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, async (question, _from, signal): Promise<Answer> => {
      const { node, incarnation, sequence } = Object(question)
      const version = { incarnation: Number(incarnation), sequence: Number(sequence) }
      const hasFetched = await this.#fetched(String(node), version, signal)
      // A node of an earlier release takes `applied` for true.
      return hasFetched !== null && (hasFetched && (await this.#confirmed(signal)) ? 'applied' : true)
    })
  }

  /**
   * Resolves when that holds for the record as it is now, and after some 20 s in any case. Returns whether there are Traefiks and all
   * have confirmed it, so that no pause was needed.
   * @throws the reason of the signal
   */
  async applied(signal: AbortSignal): Promise<boolean> {
    const { node, reports, membership, published, clock } = this.#with
    const began = clock.now()
    const question = { node, ...published() }
    const read = (answer: unknown): Answer => (answer === 'applied' ? answer : Boolean(answer))
    const { answers, missing } = await reports.askAll(
      membership.members().filter(({ status }) => status === 'alive' || status === 'suspect'),
      { name: REPORT, question: () => question, read, timeoutMs: SILENT_MS + 2000, signal },
    )
    const given = new Set(answers.values())
    const isInDoubt = missing.size > 0 || given.has(true)
    if (missing.size > 0) await this.#pause(began + UNKNOWN_MS - clock.now(), signal)
    if (isInDoubt) await this.#pause(APPLY_MS, signal)
    signal.throwIfAborted()
    return !isInDoubt && given.has('applied')
  }

  /** Waits until the pollers of this agent have a document with that version of a node's record. False if they are late, null without any. */
  async #fetched(node: string, version: RecordVersion, signal: AbortSignal): Promise<boolean | null> {
    const { traefik, catalog, clock } = this.#with
    const isPolled = traefik !== null && this.#pollers().length > 0
    // The catalog may keep changing, so each document since that version counts, and not only the latest.
    const good = new Set<string | null>()
    const end = clock.now() + (isPolled ? SILENT_MS : GOSSIP_MS)
    for (; clock.now() < end; await this.#pause(LOOK_MS, signal)) {
      const known = catalog.node(node)?.record.version
      if (known === undefined || compareVersions(known, version) < 0) continue
      if (!isPolled) break
      const polls = this.#pollers()
      for (const { local } of polls) good.add((await traefik.latest(local ?? undefined)).etag)
      if (polls.every(({ etag }) => good.has(etag))) return true
    }
    return isPolled ? false : null
  }

  /** Waits until each poller routes by the document that it has fetched last. False if one cannot show that, or is late. */
  async #confirmed(signal: AbortSignal): Promise<boolean> {
    const { hasApplied, clock } = this.#with
    for (const end = clock.now() + APPLY_MS; clock.now() < end; await this.#pause(LOOK_MS, signal)) {
      const answers = await Promise.all(
        this.#pollers().map(({ pingPort, etag }) =>
          pingPort && etag ? hasApplied(pingPort, etag, signal) : null,
        ),
      )
      if (answers.includes(null)) break
      if (!answers.includes(false)) return true
    }
    return false
  }

  #pollers(): readonly Poll[] {
    return this.#with.traefik?.traefikPolls().filter(({ agoMs }) => agoMs < SILENT_MS) ?? []
  }

  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return wait({ clock: this.#with.clock, signal }, Math.max(0, ms))
  }
}
