import type { Membership } from '../../../discovery/membership/types.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import { byName } from '../../../runtime/text.ts'
import { type Journal, KEPT_MS } from './journal.ts'
import { mergeObservations, type TimelineEvent } from './merge.ts'
import { type Observation, readObservations } from './observation.ts'

/** Which events are wanted. No `kinds` means all. */
interface Wanted {
  readonly limit: number
  readonly kinds: readonly string[]
  readonly node?: string | undefined
  readonly service?: string | undefined
}

interface TimelineCollaborators {
  readonly journal: Pick<Journal, 'list'>
  readonly reports: Pick<NodeReports, 'offer' | 'askAll'>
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

  /** The newest events first, and the names of the nodes that gave no answer. */
  async read(wanted: Wanted, signal: AbortSignal): Promise<{ entries: TimelineEvent[]; missing: string[] }> {
    const { membership, reports, wall } = this.#with
    const members = membership.members().toSorted(byName)
    const alive = members.filter(({ status }) => status === 'alive')
    const witnesses = alive.filter(({ id }, i) => i < WITNESSES_MAX || id === membership.local().id)
    const asked = alive.filter(
      (member) => witnesses.includes(member) || (wanted.node ?? member.name) === member.name,
    )
    const askedMs = wall()
    const { answers, missing } = await reports.askAll(asked, {
      name: REPORT,
      question: (member) => (witnesses.includes(member) ? wanted : { ...wanted, node: member.name }),
      read: (answer) => this.#read(answer, askedMs),
      timeoutMs: ANSWER_MS,
      signal,
    })
    // A host that was replaced leaves a failed member with the name of a living one.
    const names = new Set(alive.map(({ name }) => name))
    const heard = new Map([...answers].map(([{ name }, seen]) => [name, seen]))
    return {
      entries: mergeObservations(heard).slice(0, wanted.limit),
      missing: members
        .filter((member) =>
          member.status === 'alive'
            ? missing.has(member)
            : member.status !== 'left' && !names.has(member.name),
        )
        .map(({ name }) => name),
    }
  }

  #read(answer: unknown, askedMs: number): Observation[] {
    const { wall } = this.#with
    const { nowMs, sightings } = Object(answer)
    // A right clock shows a time between question and answer. Whole seconds keep the times steady from one reading to the next.
    const aheadMs = Math.round((nowMs - Math.min(Math.max(nowMs, askedMs), wall())) / 1000) * 1000
    return readObservations(sightings)
      .map((observation) => ({ ...observation, atMs: observation.atMs - aheadMs }))
      .filter(({ atMs }) => Math.abs(askedMs - atMs) <= KEPT_MS)
  }

  #report({ limit, kinds, node, service }: Wanted): object {
    const matches = (observation: Observation): boolean =>
      (kinds.length === 0 || kinds.includes(observation.kind)) &&
      (node === undefined || observation.node === node) &&
      (service === undefined || observation.service === service)
    // Twice the limit, because the lists of two nodes do not end at the same event.
    return {
      nowMs: this.#with.wall(),
      sightings: this.#with.journal
        .list()
        .filter(matches)
        .slice(-2 * limit),
    }
  }
}
