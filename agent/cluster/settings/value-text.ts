/** A written value as one would type it into a variable or after `settings set`. */
export function valueText(written: unknown): string {
  if (written === null || written === undefined) return ''
  if (Array.isArray(written)) return written.join(',')
  if (typeof written !== 'object') return String(written)
  return Object.entries(written)
    .map(([key, value]) => `${key}=${value}`)
    .join(',')
}

/** The same within a sentence, where an empty text would be missed. */
export function spoken(written: unknown): string {
  return valueText(written) || 'none'
}
