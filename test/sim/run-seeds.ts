import { Worker } from 'node:worker_threads'
import { type SimResult, simulate } from './simulation.ts'

/** Sums over many runs. */
export interface Totals {
  readonly runs: number
  /** In the order of their seeds. */
  readonly failures: readonly SimResult[]
  readonly coverage: ReadonlyMap<string, number>
  readonly virtualMs: number
  readonly acknowledgedWrites: number
  readonly answeredReads: number
  /** The first seed that was not run yet: continue here after an interruption. */
  readonly nextSeed: number
}

/** How seeds are run. */
interface RunOptions {
  readonly first: number
  readonly count: number
  /** Simulates whole hosts instead of the core, in this thread. */
  readonly hosts?: boolean
  /** Threads. With one, everything happens in this one. */
  readonly jobs: number
  /** Called after each run; answers whether to continue. Runs under way are finished. */
  readonly onRun: (result: SimResult, totals: Totals) => boolean
  /** Gets every trace line, with one job only. */
  readonly print?: ((line: string) => void) | null
}

/** Adds up the results of the runs. */
class Tally {
  #totals: Totals
  readonly #coverage = new Map<string, number>()
  readonly #ahead = new Set<number>()

  constructor(first: number) {
    this.#totals = {
      runs: 0,
      failures: [],
      coverage: this.#coverage,
      virtualMs: 0,
      acknowledgedWrites: 0,
      answeredReads: 0,
      nextSeed: first,
    }
  }

  get totals(): Totals {
    return this.#totals
  }

  add(result: SimResult): Totals {
    const { runs, virtualMs, acknowledgedWrites, answeredReads, failures } = this.#totals
    for (const [event, times] of result.coverage)
      this.#coverage.set(event, (this.#coverage.get(event) ?? 0) + times)
    this.#ahead.add(result.seed)
    let { nextSeed } = this.#totals
    while (this.#ahead.delete(nextSeed)) nextSeed++
    this.#totals = {
      runs: runs + 1,
      failures: result.failure === null ? failures : [...failures, result].sort((a, b) => a.seed - b.seed),
      coverage: this.#coverage,
      virtualMs: virtualMs + result.virtualMs,
      acknowledgedWrites: acknowledgedWrites + result.acknowledgedWrites,
      answeredReads: answeredReads + result.answeredReads,
      nextSeed,
    }
    return this.#totals
  }
}

/**
 * Runs seeds, with several `jobs` on threads. Rejects if the simulator itself fails, which says nothing about the
 * cluster.
 */
export async function runSeeds(options: RunOptions): Promise<Totals> {
  const { first, count, jobs, onRun, hosts = false, print = null } = options
  const tally = new Tally(first)
  let next = first
  let goesOn = true
  const take = () => (goesOn && next < first + count ? next++ : undefined)
  const done = (result: SimResult) => {
    goesOn = onRun(result, tally.add(result)) && goesOn
  }
  if (jobs === 1 || hosts) {
    const run = hosts ? (await import('./hosts/simulation.ts')).simulateHosts : simulate
    for (let seed = take(); seed !== undefined; seed = take()) done(await run(seed, print))
  } else {
    const threads = Math.min(jobs, count)
    await Promise.all(Array.from({ length: threads }, () => runThread(take, done)))
  }
  return tally.totals
}

async function runThread(take: () => number | undefined, done: (result: SimResult) => void): Promise<void> {
  const worker = new Worker(new URL('./seed-worker.ts', import.meta.url))
  try {
    for (let seed = take(); seed !== undefined; seed = take()) {
      const { promise, resolve, reject } = Promise.withResolvers<SimResult>()
      worker.once('message', resolve).once('error', reject)
      worker.postMessage(seed)
      done(await promise)
      worker.off('error', reject)
    }
  } finally {
    await worker.terminate()
  }
}

/** The end of the trace of a failed run, the reason, and how to see the whole run. */
export function failureReport(
  { seed, failure, lastLines }: SimResult,
  mutant: string | undefined,
  hosts = false,
): string {
  const flags = mutant === undefined ? '' : ` --mutant ${mutant}`
  return [
    ...lastLines,
    '',
    `seed ${seed} failed: ${failure?.message}`,
    `replay: ${replayCommand(seed, hosts)}${flags}`,
  ].join('\n')
}

/** The command that shows a whole run. */
export function replayCommand(seed: number, hosts = false): string {
  return `npm run sim -- --seed ${seed} --trace${hosts ? ' --hosts' : ''}`
}
