/** A name and the names above it, the longest first. */
export function ancestry(name: string): readonly string[] {
  const labels = name.split('.')
  return labels.map((_, i) => labels.slice(i).join('.'))
}

/** The innermost of these zones that holds the name. */
export function zoneOf(name: string, zones: readonly string[]): string | undefined {
  return ancestry(name).find((each) => zones.includes(each))
}
