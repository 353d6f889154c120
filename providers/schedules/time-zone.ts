/** A time of day on the wall clock of a zone. */
export interface ZonedTime {
  readonly hour: number
  readonly minute: number
  /** A name of the IANA database, such as `Europe/Berlin`. */
  readonly timeZone: string
}

/** Returns the usual spelling of a time zone; null if there is no such zone. */
export function timeZoneNamed(name: string): string | null {
  // Time zones load several megabytes of ICU's data, which UTC does not need.
  if (name === 'UTC') return name
  try {
    const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions()
    // Intl replaces some current names with old ones, such as Asia/Kolkata with Asia/Calcutta.
    return timeZone.toLowerCase() === name.toLowerCase() ? timeZone : name
  } catch {
    return null
  }
}

/** The remedy for an `abbreviationProblem`. */
export const NAME_A_PLACE = 'name a place instead, such as Europe/London or America/New_York'

/** The names of three letters that the IANA database has, and that follow the clocks of those who use them. */
const CLEAR_NAMES = /^(UTC|UCT|GMT|[CEMW]ET|PRC|RO[CK])$/i

/** Says what an abbreviation stands for, such as Bangladesh for BST; null for other names. @param zone one that `timeZoneNamed` knows */
export function abbreviationProblem(zone: string): string | null {
  if (!/^[a-z]{3}$/i.test(zone) || CLEAR_NAMES.test(zone)) return null
  const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: zone }).resolvedOptions()
  return `the time zone ${zone} is an abbreviation, which here stands for ${timeZone}`
}
