/** The temporary file that a killed writer of `path` leaves. The default id is above the largest that Linux gives out. */
export function leftoverOf(path: string, pid = 2 ** 22 + 1): string {
  return `${path}.${pid}-0123456789ab.tmp`
}
