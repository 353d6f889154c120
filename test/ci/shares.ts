/* Divides the list into the tiers of the core and numbered shares, by the usual times. */
import { type Entry, TIERS } from './list.ts'

/** The usual seconds of the entries, by name. */
export type Times = Readonly<Record<string, number>>

/** A tier of the core, or a share. */
export interface Part {
  readonly name: string
  readonly entries: readonly Entry[]
  /** The usual time of all entries. */
  readonly seconds: number
}

export interface Division {
  readonly core: readonly Part[]
  /** Share 1 comes first. */
  readonly shares: readonly Part[]
}

/** How many entries of a kind run at a time. A lab waits for much of its time, so two keep two cores busy. */
export const JOBS: Readonly<Record<Entry['kind'], number>> = {
  lint: 1,
  short: 6,
  simulated: 2,
  long: 3,
  trial: 2,
  'lone trial': 1,
  lab: 2,
  'lone lab': 1,
}
/** The core leaves this much of a run's 50 minutes on a slow day. Only a single entry makes a share longer. */
const SHARE_SECONDS = 780

/** Puts each entry into a tier or into one share. One that `times` does not name is new, and stays among the contracts until it is timed. */
export function divide(entries: readonly Entry[], times: Times): Division {
  const byTier = Map.groupBy(
    entries,
    ({ name, tier }) => tier ?? (times[name] === undefined ? 'contracts' : null),
  )
  const shared = byTier.get(null) ?? []
  return {
    core: TIERS.map((name) => {
      const own = longestFirst(byTier.get(name) ?? [], times)
      return { name, entries: own, seconds: durationOf(own, times) + (times[name] ?? 0) }
    }),
    shares: packed(shared, times).map((share, at) => ({
      name: `share ${at + 1}`,
      entries: longestFirst(share, times),
      seconds: durationOf(share, times),
    })),
  }
}

/** The longest begin first, so that no entry runs alone at the end. */
function longestFirst(entries: readonly Entry[], times: Times): readonly Entry[] {
  return entries.toSorted((a, b) => (times[b.name] ?? 0) - (times[a.name] ?? 0))
}

/** Puts each entry into the first share that has room for it, which a share also has beside a very long entry. */
function packed(entries: readonly Entry[], times: Times): readonly Entry[][] {
  const shares: Entry[][] = []
  const fits = (share: readonly Entry[]): boolean =>
    durationOf(share, times) <= Math.max(SHARE_SECONDS, ...share.map(({ name }) => times[name] ?? 0))
  const isVeryLong = ({ name }: Entry): boolean => (times[name] ?? 0) > SHARE_SECONDS
  for (const entry of [...entries.filter(isVeryLong), ...entries.filter((each) => !isVeryLong(each))]) {
    const share = shares.find((each) => fits([...each, entry]))
    if (share === undefined) shares.push([entry])
    else share.push(entry)
  }
  return shares
}

/** The kinds are played in turn. Entries that run side by side take at least as long as the longest of them. */
function durationOf(entries: readonly Entry[], times: Times): number {
  let total = 0
  for (const [kind, ofKind] of Map.groupBy(entries, ({ kind }) => kind)) {
    const seconds = ofKind.map(({ name }) => times[name] ?? 0)
    total += Math.max(...seconds, seconds.reduce((sum, each) => sum + each) / JOBS[kind])
  }
  return total
}
