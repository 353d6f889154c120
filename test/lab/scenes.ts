import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../until.ts'
import type { Lab } from './lab.ts'
import { nowMs } from './machines/visitor.ts'
import { messageOf } from './play.ts'
import { judgedText } from './truth/watch.ts'

/** One thing that must hold for a site. Each builds on those before it. */
export interface Scene<Site> {
  readonly what: string
  /** Whether `--short` plays it. */
  readonly isShort?: true
  /** @throws Error if it does not hold */
  play(site: Site): Promise<unknown>
}

/** What became of one scene. */
export interface Outcome {
  readonly what: string
  readonly tookMs: number
  readonly error: string | null
  /** Only a time was missed, which counts only where times are judged. */
  readonly isSlow?: true
}

/** Plays the scenes up to the first that throws. One in which a host has denied an outage fails too. `tell` gets a line for each. */
export async function playScenes<Site>(
  site: Site & { readonly lab?: Pick<Lab, 'truth'> },
  scenes: readonly Scene<Site>[],
  { isShort, tell }: { readonly isShort: boolean; tell(line: string): void },
): Promise<Outcome[]> {
  const outcomes: Outcome[] = []
  for (const { what, play } of scenes.filter((scene) => !isShort || scene.isShort)) {
    const from = nowMs()
    site.lab?.truth.take()
    const thrown = await play(site).then(() => null, messageOf)
    const { judged = 0, violations = [] } = site.lab?.truth.take() ?? {}
    if (judged > 0) tell(judgedText(judged))
    const error = violations.length === 0 ? thrown : [thrown ?? [], violations].flat().join('\n')
    outcomes.push({ what, tookMs: nowMs() - from, error })
    tell(`${what}: ${error ?? 'holds'}`)
    if (thrown !== null) break
  }
  return outcomes
}

/** The outcomes as a table in Markdown, and below it the failure. */
export function scenesText(title: string, outcomes: readonly Outcome[]): string {
  const rows = outcomes.map(
    ({ what, tookMs, error, isSlow }) =>
      `| ${what} | ${Math.round(tookMs / 1000)} s | ${error === null ? 'holds' : isSlow ? 'SLOW' : 'FAILS'} |`,
  )
  const failures = outcomes.flatMap(({ error }) => (error === null ? [] : ['', error]))
  return [`| ${title} | took | verdict |`, '| --- | --- | --- |', ...rows, ...failures].join('\n')
}

/** Repeats `act` until it no longer throws. It pauses, because the hosts need the processors. */
export async function eventually<T>(why: string, act: () => Promise<T>, withinMs = 60_000): Promise<T> {
  let last = ''
  const attempt = () =>
    act().then(
      (value) => ({ value }),
      (error: Error) => {
        last = error.message
        return sleep(300, null)
      },
    )
  return (await until(attempt, { within: withinMs, why: () => `${why}; ${last}` })).value
}
