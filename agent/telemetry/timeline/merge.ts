import type { Sighting } from './observation.ts'

/** Nodes hear of one happening within this time. */
const SPREAD_MS = 30_000

/** Something that happened, as its first witness saw it. */
export interface Happening extends Sighting {
  /** The node that saw it, if no other confirms it. */
  readonly onlyWitness?: string | undefined
}

interface Group {
  readonly first: Sighting
  readonly witnesses: Set<string>
}

/**
 * Makes one list, the newest first, of what several nodes saw. Equal sightings of different nodes at about the same time are one
 * happening, with the earliest time. What one node saw twice has happened twice.
 */
export function mergeSightings(byWitness: ReadonlyMap<string, readonly Sighting[]>): Happening[] {
  const all = [...byWitness]
    .flatMap(([witness, sightings]) => sightings.map((sighting) => ({ witness, sighting })))
    .sort((a, b) => a.sighting.atMs - b.sighting.atMs)
  const happenings: Group[] = []
  const recentByKey = new Map<string, Group[]>()
  for (const { witness, sighting } of all) {
    const isUnique = sighting.key.startsWith('#')
    const recent = recentByKey.get(sighting.key) ?? []
    recentByKey.set(sighting.key, recent)
    while (!isUnique && recent[0] && sighting.atMs - recent[0].first.atMs > SPREAD_MS) recent.shift()
    // A witness sees happenings in their order, so this is the one after the last that it saw.
    const same = recent[isUnique ? 0 : recent.findLastIndex(({ witnesses }) => witnesses.has(witness)) + 1]
    if (same !== undefined) same.witnesses.add(witness)
    else {
      const happening = { first: sighting, witnesses: new Set([witness]) }
      recent.push(happening)
      happenings.push(happening)
    }
  }
  return happenings
    .reverse()
    .map((happening) => (byWitness.size > 2 ? attributed(happening) : happening.first))
}

/** A node that is cut off sees all others fail. So a claim about another node that nobody confirms names its witness. */
function attributed({ first, witnesses }: Group): Happening {
  if (witnesses.size > 1 || first.node === null || witnesses.has(first.node)) return first
  return { ...first, onlyWitness: [...witnesses][0] }
}
