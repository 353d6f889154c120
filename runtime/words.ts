const NAMES_MAX = 5

/** "n1, n2 and n3"; a long list ends with "and 7 more". */
export function listed(names: readonly string[]): string {
  const shown =
    names.length > NAMES_MAX ? [...names.slice(0, NAMES_MAX), `${names.length - NAMES_MAX} more`] : names
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

/** "1 host", "2 hosts". */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`
}

/** A duration in its largest fitting unit: "380 ms", "1.4 s", "7 min", "3 h", "12 days". */
export function lasting(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}

/** "12 MB", "3.4 GB". */
export function sized(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.floor(bytes / 2 ** 20)} MB` : `${(bytes / 2 ** 30).toFixed(1)} GB`
}

/** A name inside a command that people will paste. One that a shell would read as more than a word becomes `placeholder`. */
export function argument(name: string, placeholder: string): string {
  return /^[\w/][\w./:-]*$/.test(name) ? name : placeholder
}

/** Says how long a request took, such as `12.3 ms` or `1.25 s`. */
export function latencyText(ms: number): string {
  return ms < 1000 ? `${ms.toFixed(1)} ms` : `${(ms / 1000).toFixed(2)} s`
}

/** Returns a text with a capital at its beginning. */
export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
