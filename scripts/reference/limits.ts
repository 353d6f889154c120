/**
 * The values for the column "Limit", by the beginning of the row, in the order of the figures in the cell. Sizes are in bytes and times
 * in milliseconds. A figure whose value is null or missing stays as it is written.
 */
export type LimitValues = Readonly<Record<string, readonly (number | null)[]>>

const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  Mi: 2 ** 20,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
}
/** A number, and the word after it, which may be a unit. */
const FIGURE = /\d+(?:[,.]\d+)*( [A-Za-z]+)?/g

/**
 * Writes the values into the page of limits. The page decides the wording and the units.
 * @throws Error if a row is missing or ambiguous, or has too few figures
 */
export function withLimits(text: string, limits: LimitValues): string {
  const lines = text.split('\n')
  for (const [beginning, values] of Object.entries(limits)) {
    const [row, ...others] = lines.filter((line) => line.startsWith(`| ${beginning}`))
    if (row === undefined || others.length > 0)
      throw new Error(`exactly one row must begin with "${beginning}": see scripts/reference/limit-values.ts`)
    const cells = row.split('|')
    const remaining = [...values]
    const limit = (cells[2] ?? '').replace(FIGURE, (written, word: string = '') => {
      const value = remaining.shift() ?? null
      if (value === null) return written
      const amount = value / (UNITS[word.trim()] ?? 1)
      return `${amount.toLocaleString('en-US', { maximumFractionDigits: 20 })}${word}`
    })
    if (remaining.length > 0) throw new Error(`the row "${beginning}" needs ${values.length} figures`)
    lines[lines.indexOf(row)] = cells.with(2, limit).join('|')
  }
  return lines.join('\n')
}
