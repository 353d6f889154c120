import type { IncomingHttpHeaders } from 'node:http'
import { hashOf } from '../../manifest.ts'

/*
 * A stamp is the place of a file and its ETag or time. An ETag means something only for one URL, and a redirect may lead to another
 * file tomorrow. The query is no part of the place, because signed URLs have a new one each time.
 */

const ETAG = /^[!-~]{1,200}$/
/** Both times are cut to seconds, and some file systems keep only every second one. */
const GRAIN_MS = 2000

/** The stamp of an answer; null if the next fetch must not rely on it. */
export function stampOf(url: URL, headers: IncomingHttpHeaders): string | null {
  const modifiedMs = Date.parse(headers['last-modified'] ?? '')
  // The file may change again within that second. Its ETag would not tell either: nginx and others make it from the time and size.
  if (Math.abs((Date.parse(headers.date ?? '') || Date.now()) - modifiedMs) < GRAIN_MS) return null
  if (ETAG.test(headers.etag ?? '')) return `${placeOf(url)} etag ${headers.etag}`
  return Number.isNaN(modifiedMs) ? null : `${placeOf(url)} time ${modifiedMs}`
}

/** The header that asks `url` whether it is still at `stamp`, if the stamp is from there. */
export function conditionOf(url: URL, stamp: string | null): Readonly<Record<string, string>> {
  const [place, kind, value = ''] = stamp?.split(' ') ?? []
  if (place !== placeOf(url)) return {}
  return kind === 'etag'
    ? { 'if-none-match': value }
    : { 'if-modified-since': new Date(Number(value)).toUTCString() }
}

function placeOf({ origin, pathname }: URL): string {
  return hashOf(Buffer.from(origin + pathname)).slice(0, 16)
}
