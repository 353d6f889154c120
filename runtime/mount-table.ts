/** Splits the text of /etc/fstab or of /proc/self/mountinfo into rows of unescaped fields, and leaves out comments. */
export function mountRows(table: string): string[][] {
  const unescaped = (field: string): string =>
    field.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)))
  return table
    .split('\n')
    .map((line) => line.trim().split(/\s+/).map(unescaped))
    .filter(([first]) => !first?.startsWith('#'))
}
