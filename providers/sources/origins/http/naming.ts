import type { IncomingHttpHeaders } from 'node:http'

/** Also those that cannot be unpacked, so that they are refused and do not become one file. */
const ARCHIVE_NAME = /\.(zip|7z|rar|tar(\.(gz|zst|zstd|xz|bz2|lz|lz4|lzma|z))?|tgz|tzst|txz|tbz2?)$/i
const ARCHIVE_TYPE = /^application\/(x-)?(zip|zip-compressed|tar|gtar|gtar-compressed|compressed-tar|tgz)$/
const COMPRESSED_NAME = /\.(gz|zst|xz|bz2)$/i
const COMPRESSED_TYPE = /^application\/(x-)?(gzip|zstd|xz|bzip2)$/

/** The last name in the path of a URL. Empty if the path ends with a slash. */
export function lastNameOf({ pathname }: URL): string {
  const written = pathname.slice(pathname.lastIndexOf('/') + 1)
  try {
    return decodeURIComponent(written).split('/').at(-1) ?? ''
  } catch {
    return written
  }
}

/** Whether the URL that the user gave, the one that it has led to, or the answer calls the file an archive. */
export function isCalledArchive(urls: readonly URL[], headers: IncomingHttpHeaders): boolean {
  const offered = /filename\*?=\s*(?:"([^"]*)"|([^;\s]*))/i.exec(headers['content-disposition'] ?? '')
  const names = [...urls.map(lastNameOf), offered?.[1] ?? offered?.[2] ?? '']
  if (names.some((name) => ARCHIVE_NAME.test(name))) return true
  const type = typeOf(headers)
  // hosts.gz is one compressed file.
  return (
    ARCHIVE_TYPE.test(type) ||
    (COMPRESSED_TYPE.test(type) && !names.some((name) => COMPRESSED_NAME.test(name)))
  )
}

/** The media type of an answer, without parameters. */
export function typeOf(headers: IncomingHttpHeaders): string {
  return headers['content-type']?.split(';')[0]?.trim().toLowerCase() ?? ''
}
