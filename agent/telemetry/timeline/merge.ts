import type { Observation } from './observation.ts'

/** Nodes hear of one event within this time. */
const SPREAD_MS = 30_000

/** Something that happened, as its first witness saw it. */
export interface TimelineEvent extends Observation {
  /** The node that saw it, if no other confirms it. */
  readonly onlyWitness?: string | undefined
}

interface Group {
  readonly first: Observation
  readonly witnesses: Set<string>
}

/**
 * Makes one list, the newest first, of what several nodes saw. Equal observations of different nodes at about the same time are one
 * event, with the earliest time. What one node saw twice has happened twice.
 */
export function mergeObservations(byWitness: ReadonlyMap<string, readonly Observation[]>): TimelineEvent[] {
  const all = [...byWitness]
    .flatMap(([witness, observations]) => observations.map((observation) => ({ witness, observation })))
    .sort((a, b) => a.observation.atMs - b.observation.atMs)
  const events: Group[] = []
  const recentByKey = new Map<string, Group[]>()
  for (const { witness, observation } of all) {
    const isUnique = observation.key.startsWith('#')
    const recent = recentByKey.get(observation.key) ?? []
    recentByKey.set(observation.key, recent)
    while (!isUnique && recent[0] && observation.atMs - recent[0].first.atMs > SPREAD_MS) recent.shift()
    // A witness sees events in their order, so this is the one after the last that it saw.
    const same = recent[isUnique ? 0 : recent.findLastIndex(({ witnesses }) => witnesses.has(witness)) + 1]
    if (same !== undefined) same.witnesses.add(witness)
    else {
      const event = { first: observation, witnesses: new Set([witness]) }
      recent.push(event)
      events.push(event)
    }
  }
  return events.reverse().map((event) => (byWitness.size > 2 ? attributed(event) : event.first))
}

/** A node that is cut off sees all others fail. So a claim about another node that nobody confirms names its witness. */
function attributed({ first, witnesses }: Group): TimelineEvent {
  if (witnesses.size > 1 || first.node === null || witnesses.has(first.node)) return first
  return { ...first, onlyWitness: [...witnesses][0] }
}
