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
