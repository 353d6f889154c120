/* Divides the list into the core and numbered shares, by the usual times. */
import type { Entry } from './list.ts'

/** The usual seconds of the entries, by name. null marks one that has not been timed. */
export type Times = Readonly<Record<string, number | null>>

/** The core, or a share. */
export interface Part {
  readonly name: string
  readonly entries: readonly Entry[]
  /** The usual time of all entries; null in a share of untimed ones. */
  readonly seconds: number | null
}

export interface Division {
  readonly core: Part
  /** Share 1 comes first, and the untimed ones last. */
  readonly shares: readonly Part[]
}

/** How many files of a kind run at a time. */
export const JOBS: Partial<Record<Entry['kind'], number>> = { short: 6, long: 3, trial: 3 }
/** The core leaves this much of a run's 50 minutes. An entry that takes longer is a share of its own. */
const SHARE_SECONDS = 780
/** Guesses, which only decide how many untimed entries form a share. */
const GUESSED_SECONDS = { lab: 270, other: 135 }

/** Puts each entry into the core or into one share. One that `times` does not name is new, and stays in the core until it is timed. */
export function divide(entries: readonly Entry[], times: Times): Division {
  const {
    core = [],
    timed = [],
    untimed = [],
  } = Object.groupBy(entries, ({ name, isCore }) =>
    isCore || times[name] === undefined ? 'core' : times[name] === null ? 'untimed' : 'timed',
  )
  const usual = ({ name }: Entry): number => times[name] ?? 0
  const guessed = ({ kind }: Entry): number => GUESSED_SECONDS[kind === 'lab' ? kind : 'other']
  const shares = [
    ...packed(timed, usual).map((share) => ({ entries: share, seconds: durationOf(share, usual) })),
    ...packed(untimed, guessed).map((share) => ({ entries: share, seconds: null })),
  ]
  return {
    core: { name: 'core', entries: core, seconds: durationOf(core, usual) + (times['npm test'] ?? 0) },
    shares: shares.map((share, at) => ({ name: `share ${at + 1}`, ...share })),
  }
}

/** Returns the share that the hash of a commit chooses. An untimed one could break the limit of the run, and is never chosen. */
export function drawnBy(hash: string, shares: readonly Part[]): Part | undefined {
  const timed = shares.filter(({ seconds }) => seconds !== null)
  return timed[Number.parseInt(hash.slice(0, 8), 16) % timed.length]
}

/** Puts each entry into the first share that has room for it. */
function packed(entries: readonly Entry[], secondsOf: (entry: Entry) => number): readonly Entry[][] {
  const shares: Entry[][] = []
  for (const entry of entries) {
    const share = shares.find((each) => durationOf([...each, entry], secondsOf) <= SHARE_SECONDS)
    if (share === undefined) shares.push([entry])
    else share.push(entry)
  }
  return shares
}

/** The kinds are played in turn. Files that run side by side take at least as long as the longest of them. */
function durationOf(entries: readonly Entry[], secondsOf: (entry: Entry) => number): number {
  let total = 0
  for (const [kind, ofKind] of Map.groupBy(entries, ({ kind }) => kind)) {
    const seconds = ofKind.map(secondsOf)
    total += Math.max(...seconds, seconds.reduce((sum, each) => sum + each) / (JOBS[kind] ?? 1))
  }
  return total
}
