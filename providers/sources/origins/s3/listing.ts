import { createHash } from 'node:crypto'
import { readUpTo } from '../../../../runtime/read.ts'
import { checkPath, quoted, refuse } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import { checkCount } from '../../manifest.ts'
import type { Bucket } from './bucket.ts'
import { elementsOf, textOf } from './xml.ts'

export interface S3Object {
  readonly key: string
  /** The key without the prefix. */
  readonly path: string
  readonly bytes: number
  /** Without quotes; empty if the server gives none. */
  readonly etag: string
  /** Changes with the content. */
  readonly version: string
}

/** What lies below the prefix. */
export interface S3Listing {
  readonly objects: readonly S3Object[]
  readonly folders: readonly string[]
  readonly stamp: string
}

const PAGE_BYTES_MAX = 8 * 2 ** 20
const PAGES_MAX = 5000

/**
 * Lists the objects below the prefix, page by page.
 * @throws SourceError `SRC_REFUSED` for a key that is no path, beyond the limits, and if there is no file
 */
export async function list(bucket: Bucket, bytesMax: number): Promise<S3Listing> {
  const { prefix } = bucket.location
  const objects: S3Object[] = []
  const folders: string[] = []
  const parents = new Set<string>()
  const hash = createHash('sha256')
  let bytes = 0
  for await (const object of objectsOf(bucket)) {
    const { key, path } = object
    hash.update(JSON.stringify([path, object.version]))
    // Consoles make a folder as an empty object whose key ends with a slash.
    const isMarker = key.endsWith('/') && object.bytes === 0
    if (isMarker && path === '') continue
    const name = isMarker ? path.slice(0, -1) : path
    checkPath(name)
    checkCount(isMarker ? folders.push(name) : objects.push(object))
    for (
      let end = path.lastIndexOf('/');
      end > 0 && !parents.has(path.slice(0, end));
      end = path.lastIndexOf('/', end - 1)
    )
      parents.add(path.slice(0, end))
    bytes += object.bytes
    if (bytes > bytesMax)
      refuse(
        key,
        `takes the files beyond ${bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`,
      )
  }
  // Other tools make it without the slash.
  const files = objects.filter((object) => object.bytes > 0 || !parents.has(object.path))
  if (files.length === 0)
    throw new SourceError(
      'SRC_REFUSED',
      `the bucket "${bucket.location.bucket}" has no file${prefix && ` in the folder ${quoted(prefix)}`}; check the address`,
    )
  return { objects: files, folders, stamp: hash.digest('hex') }
}

/** An ETag without its quotes, and without the mark that a proxy has weakened it. */
export function bareEtag(etag: string): string {
  return etag.replace(/^(W\/)?"|"$/g, '')
}

async function* objectsOf(bucket: Bucket): AsyncGenerator<S3Object> {
  const { prefix } = bucket.location
  let token = ''
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    // XML cannot hold all characters that a key may have.
    const query = {
      ...(token && { 'continuation-token': token }),
      'encoding-type': 'url',
      'list-type': '2',
      prefix,
    }
    const xml = String(
      await readUpTo(await bucket.get('', query), PAGE_BYTES_MAX, () => unusable('a page is too large')),
    )
    if (!xml.includes('<ListBucketResult')) throw unusable('the answer is not that of S3; check --endpoint')
    if (!xml.includes('</ListBucketResult>'))
      throw new SourceError('SRC_FAILED', 'the listing of the bucket was cut off')
    const isEncoded = textOf(xml, 'EncodingType') === 'url'
    for (const element of elementsOf(xml, 'Contents')) yield objectOf(element, prefix, isEncoded)
    if (textOf(xml, 'IsTruncated').trim().toLowerCase() !== 'true') return
    const next = textOf(xml, 'NextContinuationToken')
    if (next === '' || next === token)
      throw unusable('the server does not give its next page; it must know ListObjectsV2')
    token = next
  }
  throw unusable(`it has more than ${PAGES_MAX} pages`)
}

function objectOf(xml: string, prefix: string, isEncoded: boolean): S3Object {
  const written = textOf(xml, 'Key')
  const key = isEncoded ? decode(written) : written
  const size = textOf(xml, 'Size')
  const etag = bareEtag(textOf(xml, 'ETag'))
  if (!key.startsWith(prefix)) throw unusable(`it has ${quoted(key)}, which was not asked for`)
  if (!/^\d{1,15}$/.test(size) || !/^[!-~]{0,200}$/.test(etag))
    throw unusable(`the size or the ETag of ${quoted(key)} is garbled`)
  const version = `${size} ${etag || textOf(xml, 'LastModified').slice(0, 40)}`
  return { key, path: key.slice(prefix.length), bytes: Number(size), etag, version }
}

function decode(key: string): string {
  try {
    return decodeURIComponent(key.replaceAll('+', ' '))
  } catch {
    return refuse(key, 'has a name that is not UTF-8; rename it')
  }
}

function unusable(why: string): SourceError {
  return new SourceError('SRC_REFUSED', `the listing of the bucket cannot be used: ${why}`)
}
