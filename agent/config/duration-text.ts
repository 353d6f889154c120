import { formatGoDuration, parseGoDuration } from '../../runtime/duration.ts'

const WORDS: readonly (readonly [word: RegExp, unit: string])[] = [
  [/(?:milliseconds?|millis|msecs?)/g, 'ms'],
  [/(?:seconds?|secs?)/g, 's'],
  [/(?:minutes?|mins?)/g, 'm'],
  [/(?:hours?|hrs?)/g, 'h'],
  [/(?:days?)/g, 'd'],
  [/(?:weeks?)/g, 'w'],
]
const HOURS = { d: 24, w: 7 * 24 }
/** Numbers from here on are nanoseconds, as Go programs write them, and somewhat smaller ones milliseconds. */
export const NANOSECONDS_FROM = 1e8
const MILLISECONDS_FROM = 1e6

/**
 * Reads a duration that a person wrote, in milliseconds. A number without a unit is none: it would be nanoseconds for Go, and seconds
 * for most people.
 * @param isAllowed whether a duration fits, so that the message proposes none that is refused next
 * @param example a duration for the message to propose if it is unclear what the text means
 * @throws Error whose message completes `VALUE …` and says what to write, if that is clear
 */
export function readDuration(
  text: string,
  isAllowed: (ms: number) => boolean = () => true,
  example?: string,
): number {
  try {
    return parseGoDuration(text)
  } catch {
    const isNumber = /^\d+(?:\.\d+)?$/.test(text)
    const reason = isNumber ? 'has no unit' : 'is not a duration'
    const meant = (isNumber ? unitsFor(text) : inWords(text)).find((each) => {
      const ms = parsed(each)
      return ms !== null && isAllowed(ms)
    })
    if (meant !== undefined) throw new Error(`${reason}; write ${meant}`)
    throw new Error(example === undefined ? reason : `${reason}; write one such as ${example}`)
  }
}

/** What a plain number may mean, the likeliest first. */
function unitsFor(text: string): readonly string[] {
  const number = Number(text)
  if (!Number.isFinite(number)) return []
  const likely =
    number >= NANOSECONDS_FROM
      ? [formatGoDuration(number / 1e6)]
      : number >= MILLISECONDS_FROM
        ? [`${text}ms`]
        : []
  return [...likely, `${text}s`, `${text}ms`, `${text}m`, `${text}h`]
}

/** The duration in "5 minutes", "1d" or "1,5 H". */
function inWords(text: string): readonly string[] {
  const short = WORDS.reduce(
    (rest, [word, unit]) => rest.replace(word, unit),
    text.slice(0, 100).toLowerCase().replace(/\s/g, '').replace(',', '.'),
  )
  return [
    short.replace(/(\d+)([dw])/g, (_, count: string, unit: 'd' | 'w') => `${Number(count) * HOURS[unit]}h`),
  ]
}

function parsed(text: string): number | null {
  try {
    return parseGoDuration(text)
  } catch {
    return null
  }
}

/** Milliseconds as people write them: "1h" where Go writes "1h0m0s". */
export function durationText(ms: number): string {
  return formatGoDuration(ms).replace(/m0s$/, 'm').replace(/h0m$/, 'h')
}
