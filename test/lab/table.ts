import type { Contender } from './contender.ts'
import type { Played } from './play.ts'
import { type Figures, KIND, type Row } from './row.ts'

/** The results of one row, by the name of the contender. One that does not play the row has none. */
export type Results = ReadonlyMap<string, Played>

/** One row with its verdict, as `--json` prints it. */
export interface Judged {
  readonly name: string
  readonly what: string
  readonly target: string
  readonly results: Readonly<Record<string, Played>>
  /** For each Constellation that played it, why it has not passed; an empty list if it has. */
  readonly problems: Readonly<Record<string, readonly string[]>>
  /** The missed targets that do not count, because the run judges no time. */
  readonly excused: readonly string[]
}

/** Figures that the table leaves to `--json`, or prints in its own words. */
const APART = ['asked', 'errors', 'failed', 'flaps', 'spanMs', 'silenceMs']
const TIMES: Readonly<Record<string, string>> = {
  answerMs: 'answers after',
  namedMs: 'named after',
  returnMs: 'back after',
}
/** Less is only the time between two requests on a busy machine. */
const SILENCE_MS_MIN = 500

/** Holds Constellation to the target of a row and to the invariants. Other contenders are only measured. */
export function judge(
  row: Row,
  results: Results,
  contenders: readonly Contender[],
  ignoresTimes: boolean,
): Judged {
  const peer = contenders.find(({ name, findings }) => findings === undefined && results.has(name))
  const peerPlayed = results.get(peer?.name ?? '')
  const theirs = peerPlayed?.error === null ? peerPlayed.median : undefined
  const { name, what, target } = row
  const isEnough = (ignoresTimes && target.isSane) || target.isMet
  const problems: Record<string, string[]> = {}
  const excused: string[] = []
  for (const contender of contenders) {
    const played = results.get(contender.name)
    if (played === undefined || contender.findings === undefined) continue
    const { median, rounds, violations, error } = played
    const miss = `${figuresText(median)}, but the target is: ${target.text}`
    const failure = error ?? (isEnough(median, theirs) ? null : miss)
    problems[contender.name] = failure === null ? [...violations] : [...violations, failure]
    if (failure === null && !target.isMet(median, theirs)) excused.push(`${name}, ${contender.name}: ${miss}`)
    for (const [index, figures] of rounds.entries()) {
      if (target.isRoundMet?.(figures, peerPlayed?.rounds[index]) ?? true) continue
      const late = `round ${index + 1}: ${figuresText(figures)}, but the target is: ${target.text}`
      if (ignoresTimes) excused.push(`${name}, ${contender.name}: ${late}`)
      else problems[contender.name]?.push(late)
    }
  }
  return {
    name,
    what,
    target: target.text,
    results: Object.fromEntries(results),
    problems,
    excused,
  }
}

/** Figures in words. Counts of 0 are left out, but for the main one. */
export function figuresText(figures: Figures, hasKinds = false): string {
  const { failed, flaps, spanMs = 0, silenceMs = 0 } = figures
  const rest = Object.entries(figures).filter(
    ([name, value]) => !APART.includes(name) && value !== 0 && (hasKinds || !name.startsWith(KIND)),
  )
  return [
    ...(flaps === undefined ? [] : [`${flaps} flaps`]),
    ...(failed === undefined
      ? []
      : [`${failed} failed${failed > 1 && spanMs > 0 ? ` in ${seconds(spanMs)}` : ''}`]),
    ...(silenceMs < SILENCE_MS_MIN ? [] : [`address silent for ${seconds(silenceMs)}`]),
    ...rest.map(([name, value]) =>
      name.endsWith('Ms') ? `${TIMES[name] ?? name.slice(0, -2)} ${seconds(value)}` : `${value} ${name}`,
    ),
  ].join(', ')
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(ms < 1000 ? 2 : 1)} s`
}

/** The table in Markdown, and below it each problem. A run that ignores times does not judge the targets, so it claims none. */
export function tableText(
  rows: readonly Judged[],
  contenders: readonly Contender[],
  ignoresTimes = false,
): string {
  const cell = (played: Played | undefined): string => {
    if (played === undefined) return '-'
    if (played.error !== null) return 'did not end'
    return [figuresText(played.median), ...played.named.map((code) => `\`${code}\``)].join(', ')
  }
  const passed = ignoresTimes ? 'sane' : 'met'
  const verdict = ({ problems }: Judged): string => {
    const all = Object.values(problems)
    return all.length === 0 ? '-' : all.flat().length === 0 ? passed : 'MISSED'
  }
  const head = ['event', ...contenders.map(({ name }) => name), 'target', 'verdict']
  const body = rows.map((row) => [
    row.what,
    ...contenders.map(({ name }) => cell(row.results[name])),
    row.target,
    verdict(row),
  ])
  const notes = rows.flatMap(({ name, results, problems }) =>
    Object.entries(results).flatMap(([contender, { violations, error }]) =>
      (problems[contender] ?? [...violations, ...(error === null ? [] : [error])]).map(
        (problem) => `${name}, ${contender}: ${problem}`,
      ),
    ),
  )
  const lines = [head, head.map(() => '---'), ...body].map((cells) => `| ${cells.join(' | ')} |`)
  return [...lines, ...(notes.length > 0 ? ['', ...notes] : [])].join('\n')
}
