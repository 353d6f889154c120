import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { type Journal, KEPT_MS } from './journal.ts'
import { type Happening, mergeSightings } from './merge.ts'
import { readSightings, type Sighting } from './observation.ts'

/** Which happenings are wanted. No `kinds` means all. */
interface Wanted {
  readonly limit: number
  readonly kinds: readonly string[]
  readonly node?: string | undefined
  readonly service?: string | undefined
}

interface TimelineCollaborators {
  readonly journal: Pick<Journal, 'list'>
  readonly reports: Pick<NodeReports, 'offer' | 'ask'>
  readonly membership: Pick<Membership, 'members' | 'local'>
  readonly wall: () => number
}

const REPORT = 'timeline'
const ANSWER_MS = 1500
/** So many nodes tell all that they saw. The others tell what is about themselves, so the cost grows slowly with the cluster. */
const WITNESSES_MAX = 7

/** What moved when, from the journals of all nodes. It needs no leader, and sends nothing until somebody reads it. */
export class Timeline {
  readonly #with: TimelineCollaborators

  constructor(collaborators: TimelineCollaborators) {
    this.#with = collaborators
    collaborators.reports.offer(REPORT, (wanted) => this.#report(Object(wanted)))
  }

  /** The newest happenings first, and the names of the nodes that gave no answer. */
  async read(wanted: Wanted, signal: AbortSignal): Promise<{ entries: Happening[]; missing: string[] }> {
    const { membership } = this.#with
    const members = membership.members().toSorted((a, b) => (a.name < b.name ? -1 : 1))
    const alive = members.filter(({ status }) => status === 'alive')
    const answers = await Promise.allSettled(
      alive.map(async (member, i) => {
        const isWitness = i < WITNESSES_MAX || member.id === membership.local().id
        const node = wanted.node ?? (isWitness ? undefined : member.name)
        const isAsked = isWitness || node === member.name
        return [member.name, isAsked ? await this.#ask(member, { ...wanted, node }, signal) : []] as const
      }),
    )
    const heard = new Map(answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : [])))
    return {
      entries: mergeSightings(heard).slice(0, wanted.limit),
      missing: members
        .filter(({ name, status }) => status !== 'left' && !heard.has(name))
        .map(({ name }) => name),
    }
  }

  async #ask({ id }: Member, wanted: Wanted, signal: AbortSignal): Promise<Sighting[]> {
    const { reports, wall } = this.#with
    const askedMs = wall()
    const { nowMs, sightings } = Object(
      await reports.ask(id, REPORT, wanted, { timeoutMs: ANSWER_MS, signal }),
    )
    // A right clock shows a time between question and answer. Whole seconds keep the times steady from one reading to the next.
    const aheadMs = Math.round((nowMs - Math.min(Math.max(nowMs, askedMs), wall())) / 1000) * 1000
    return readSightings(sightings)
      .map((sighting) => ({ ...sighting, atMs: sighting.atMs - aheadMs }))
      .filter(({ atMs }) => Math.abs(askedMs - atMs) <= KEPT_MS)
  }

  #report({ limit, kinds, node, service }: Wanted): object {
    const matches = (sighting: Sighting): boolean =>
      (kinds.length === 0 || kinds.includes(sighting.kind)) &&
      (node === undefined || sighting.node === node) &&
      (service === undefined || sighting.service === service)
    // Twice the limit, because the lists of two nodes do not end at the same happening.
    return {
      nowMs: this.#with.wall(),
      sightings: this.#with.journal
        .list()
        .filter(matches)
        .slice(-2 * limit),
    }
  }
}
