import { visible } from '../../runtime/visible-text.ts'

const LABEL_WIDTH = 10
export const STALE_NOTE = 'warning: this node has no leader, so it may have missed changes'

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

/** Aligned rows, the first after a label and the others below it. No rows give no lines. */
export function section(label: string, rows: readonly (string | readonly string[])[]): readonly string[] {
  const cells = rows.map((row) => [row].flat())
  const blanks = Array.from({ length: Math.max(0, ...cells.map((row) => row.length)) }, () => '')
  return renderTable(blanks, cells, '')
    .slice(1)
    .map((line, i) => `${(i === 0 ? `${label}:` : '').padEnd(LABEL_WIDTH)}${line}`)
}

/** An ISO 8601 time in the zone of the caller: "2026-01-31 12:00:07". */
export function localTime(iso: string): string {
  const time = new Date(iso)
  if (Number.isNaN(time.getTime())) return iso
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000)
    .toISOString()
    .slice(0, 19)
    .replace('T', ' ')
}
