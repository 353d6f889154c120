import { SourceError } from '../../../../providers/sources/errors.ts'

/** The most that the root and the pages of one request may hold. That is some 600 bytes for each file of the largest tree. */
export const MANIFEST_BYTES_MAX = 64 * 2 ** 20

/** @throws SourceError `SRC_REFUSED` if the files of a revision hold more than `bytesMax` */
export function checkSize(bytes: number, bytesMax: number): void {
  if (bytes <= bytesMax) return
  throw new SourceError(
    'SRC_REFUSED',
    `the files hold ${Math.ceil(bytes / 2 ** 20)} MiB, and a source at most ${bytesMax / 2 ** 20} MiB; leave some out with --exclude, or raise the setting files.size_max_mb`,
  )
}
