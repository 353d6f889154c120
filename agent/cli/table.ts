import { visible } from '../visible-text.ts'

/** The lines of a table: columns aligned with spaces, one line per row, or `empty` if there are no rows. */
export function renderTable(
  headers: readonly string[],
  rows: readonly (readonly string[])[],
  empty: string,
): readonly string[] {
  if (rows.length === 0) return [empty]
  const lines = [headers, ...rows.map((row) => row.map(visible))]
  const widths = headers.map((_, column) => Math.max(...lines.map((line) => (line[column] ?? '').length)))
  const render = (line: readonly string[]) =>
    widths
      .map((width, column) => (line[column] ?? '').padEnd(width))
      .join('  ')
      .trimEnd()
  return lines.map(render)
}

/** The lines of the parts that have any, with an empty line between two parts. */
export function paragraphs(parts: readonly (readonly string[])[]): readonly string[] {
  return parts.filter((part) => part.length > 0).flatMap((part, i) => (i === 0 ? part : ['', ...part]))
}

/** A value of the API as the text of a cell; "-" for a missing value. */
export function cell(value: unknown): string {
  if (value === undefined || value === null || value === '') return '-'
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

/** The holder of a lease. `isStale`: the agent has no leader, so it knows only who held it last. */
export function holderText(holder: unknown, isStale: boolean): string {
  if (!isStale) return cell(holder)
  return holder === null ? 'unknown' : `unknown (last: ${cell(holder)})`
}
