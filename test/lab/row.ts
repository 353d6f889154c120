import { setTimeout as sleep } from 'node:timers/promises'
import type { Contender } from './contender.ts'
import type { Explanations } from './invariants.ts'
import type { Lab } from './lab.ts'
import { nowMs } from './machines/visitor.ts'

/** What one round has measured. A name that ends with `Ms` is a time; any other is a count, in words for the table. */
export type Figures = Readonly<Record<string, number>>

/** Begins the name of a figure that counts one kind of failure, such as `with 502`. */
export const KIND = 'with '

/** What Constellation has to reach in a row. */
export interface Target {
  readonly text: string
  /** Gets the median of each figure, and that of the first other contender in the same run. */
  isMet(ours: Figures, peer: Figures | undefined): boolean
  /** A time that each round has to meet as well. It gets the figures of that round, and of the other contender's with the same number. */
  isRoundMet?(ours: Figures, peer: Figures | undefined): boolean
  /** For a target that depends on a time: what a run that judges no time demands instead. A target without it always counts. */
  isSane?(ours: Figures, peer: Figures | undefined): boolean
}

export const NONE_FAILS: Target = {
  text: '0 failed',
  isMet: ({ failed }) => failed === 0,
  // One request may be in flight.
  isSane: (ours) => figure(ours, 'errors') <= 1,
}

export const FEW_FAIL = {
  text: 'at most 3 failed',
  isMet: (ours) => figure(ours, 'failed') <= 3,
  isSane: (ours) => figure(ours, 'errors') <= 3,
} satisfies Target

/** One row of the table. `rows/all.ts` lists them. */
export interface Row {
  /** For the command line. */
  readonly name: string
  readonly what: string
  readonly target: Target
  /**
   * Plays one round. The lab is whole before, and its caller gives back cables, power and containers afterwards.
   * @throws Error if something does not happen that has to
   */
  play(lab: Lab, round: Round): Promise<Figures>
  /** The codes of the findings that name the cause, should the visitor fail for 10 s. Without them, it may not fail so long. */
  readonly causes?: readonly string[]
  /** It has one round, whatever `--rounds` says. */
  readonly isOnce?: true
  /**
   * Its target depends on a time that the work of other contenders would lengthen. So they play it in turns, while the others rest.
   * A handover of the address is such a time: it must end within the second after which the visitor repeats a SYN.
   */
  readonly isTimed?: true
  /** The name of the contender that plays it in the short form, and in CI. */
  readonly short?: 'constellation' | 'access' | 'tunnels'
  /** Which contenders play it; all by default. */
  isFor?(contender: Contender): boolean
  /** Starts something on this machine. All contenders then play the row at the same time. */
  meanwhile?(): { stop(): void }
}

/** What a row may know about its round. */
export interface Round {
  /** From 0. */
  readonly number: number
  readonly isShort: boolean
  readonly explanations: Explanations
}

/** Timers of leases, probes and VRRP have periods of up to a second. */
const PHASE_MS_MAX = 1000

/**
 * Counts what the visitor loses from the start of `act` to its end. It begins at a random moment, so that the rounds do not
 * all meet the same phase of a timer. `errors` counts Traefik's answers other than 200, which a slow machine does not explain.
 */
export async function cost(lab: Lab, act: () => Promise<unknown>): Promise<Figures> {
  await sleep(Math.random() * PHASE_MS_MAX)
  const from = nowMs()
  await act()
  const { asked, failed, spanMs, silenceMs, results } = await lab.visitor.outageSince(from)
  const errors = Object.entries(results).reduce(
    (sum, [result, count]) => sum + (/^\d+$/.test(result) ? count : 0),
    0,
  )
  const kinds = Object.fromEntries(
    Object.entries(results).map(([result, count]) => [`${KIND}${result}`, count]),
  )
  return {
    asked,
    failed,
    errors,
    ...kinds,
    'failed POSTs': lab.visitor.failedPostsSince(from).length,
    spanMs,
    silenceMs,
  }
}

/** A figure that the row must have measured. NaN, which meets no target, if it has not. */
export function figure(figures: Figures, name: string): number {
  return figures[name] ?? Number.NaN
}

/** Runs `act`, and answers how many milliseconds it took. */
export async function timed(act: () => Promise<unknown>): Promise<number> {
  const from = nowMs()
  await act()
  return nowMs() - from
}
