import { join } from 'node:path'
import type { Logger } from 'pino'
import type { Clock } from '../../../runtime/clock.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import type { ClusterEventLog } from '../cluster-events/event-log.ts'
import { type Observation, observationOf, readObservations } from './observation.ts'

/** How far the timeline reaches back. */
export const KEPT_MS = 24 * 3_600_000
/** Most observations of each group. Groups are bounded apart, so that a flapping check does not push out the failure of a host. */
export const GROUP_MAX = { services: 2000, events: 500, cluster: 2000 }
const SAVE_THROTTLE_MS = 10_000
/** After this time a node that has found no leader has still heard what the others know. */
const SETTLE_MS = 15_000

interface JournalCollaborators {
  readonly events: Pick<ClusterEventLog, 'onEvent' | 'latest'>
  readonly hasCaughtUp: () => boolean
  readonly clock: Clock
  readonly log: Logger
}

/** What this node saw in the last 24 hours, kept in `timeline.json`. */
export class Journal {
  readonly #node: string
  readonly #with: JournalCollaborators
  readonly #file: KeptFile
  readonly #groups: Record<keyof typeof GROUP_MAX, Observation[]> = { cluster: [], services: [], events: [] }
  #stopFollowing: (() => void) | null = null

  constructor(
    options: { readonly node: string; readonly dataDir: string },
    collaborators: JournalCollaborators,
  ) {
    this.#node = options.node
    this.#with = collaborators
    const path = join(options.dataDir, 'timeline.json')
    this.#file = new KeptFile({ path, throttleMs: SAVE_THROTTLE_MS, retryMs: 60_000 }, collaborators)
  }

  async start(): Promise<void> {
    const { events, hasCaughtUp, clock } = this.#with
    await this.#load()
    this.#noteOwn('node-joined')
    const startedMs = clock.now()
    this.#stopFollowing = events.onEvent(() => {
      const isSettled = hasCaughtUp() || clock.now() - startedMs > SETTLE_MS
      for (const observation of events.latest(1).map(observationOf)) {
        // A lease that is listed for the first time, without a holder, has not moved.
        if (observation.kind === 'lease-moved' && observation.node === null) continue
        // A starting node finds members and a leader that have been there for long.
        if (isSettled || observation.node === this.#node) this.#add(observation)
      }
    })
  }

  /** @throws the error of the file system */
  async stop(): Promise<void> {
    if (this.#stopFollowing === null) return
    this.#stopFollowing()
    this.#stopFollowing = null
    this.#noteOwn('node-left')
    await this.#file.flush()
  }

  /** The oldest first. */
  list(): Observation[] {
    const sinceMs = this.#with.clock.wall() - KEPT_MS
    return Object.values(this.#groups)
      .flat()
      .filter(({ atMs }) => atMs >= sinceMs)
      .sort((a, b) => a.atMs - b.atMs)
  }

  async #load(): Promise<void> {
    await this.#file.load((text) => {
      for (const observation of readObservations(JSON.parse(text))) this.#add(observation)
    }, `${this.#file.path} cannot be read; the timeline of this node begins anew`)
  }

  #noteOwn(type: 'node-joined' | 'node-left'): void {
    const time = new Date(this.#with.clock.wall()).toISOString()
    this.#add(observationOf({ type, time, data: { node: this.#node } }))
  }

  #add(observation: Observation): void {
    const other = observation.kind === 'user-event' ? 'events' : 'cluster'
    const name = observation.service === null ? other : 'services'
    if (this.#groups[name].push(observation) > GROUP_MAX[name]) this.#groups[name].shift()
    this.#file.save(() => JSON.stringify(this.list()))
  }
}
