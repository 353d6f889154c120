/** The numbers that one run of an agent uses as indexes. */
export interface RunIndexes {
  readonly first: number
  /** Difference between two indexes in a row. */
  readonly step: number
}

/** Indexes that count from 1, for a run that is never compared with another. */
export const COUNTED: RunIndexes = { first: 1, step: 1 }

const STEP = 1024
const EPOCH_MS = Date.UTC(2024)

/**
 * Chooses the indexes of a run. Every agent has its own view of the catalog and its own indexes, but clients take an index to
 * the next run of the agent and to other agents. So the indexes of a run start from the time of day, which makes them greater
 * than those of earlier runs as long as there is less than one change per millisecond on average. A random remainder tells them
 * apart from the indexes of other agents.
 * @param wallMs time of day; if the clock is wrong, only the order of runs is lost
 * @param random uniform in [0, 1)
 */
export function runIndexes(wallMs: number, random: number): RunIndexes {
  return { first: Math.max(1, Math.floor(wallMs - EPOCH_MS)) * STEP + Math.floor(random * STEP), step: STEP }
}

/** Whether an index belongs to this run. */
export function isOfRun({ first, step }: RunIndexes, index: number): boolean {
  return index >= first && (index - first) % step === 0
}
