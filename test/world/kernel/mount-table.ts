/** One line of /proc/self/mountinfo, without its ids. */
export interface MountRow {
  /** The device, and the path within the file system. */
  readonly origin: string
  readonly point: string
  /** The options, and all that follows them. */
  readonly rest: string
}

/** Writes /proc/self/mountinfo. The parent of a mount is the deepest earlier one that its point lies in. */
export function mountTable(rows: readonly MountRow[]): string {
  const lineOf = ({ origin, point, rest }: MountRow, at: number): string => {
    const around = rows
      .slice(0, at)
      .filter((each) => each.point === '/' || `${point}/`.startsWith(`${each.point}/`))
    const parent = around.toSorted((a, b) => a.point.length - b.point.length).at(-1)
    return `${at + 1} ${parent === undefined ? 0 : rows.indexOf(parent) + 1} ${origin} ${point} ${rest}\n`
  }
  return rows.map(lineOf).join('')
}
