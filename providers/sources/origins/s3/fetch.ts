import { setImmediate as nextTurn } from 'node:timers/promises'
import { pause } from '../../../../runtime/wait.ts'
import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { S3Origin } from '../../source.ts'
import type { FetchResult, FetchTask, TreeBuilder } from '../fetcher.ts'
import { type HttpNetworkOptions, NETWORK, OriginHttpClient } from '../http/client.ts'
import type { HttpDownload } from '../http/download.ts'
import { Bucket, S3ObjectChanged } from './bucket.ts'
import { bareEtag, list, type S3Listing, type S3Object } from './listing.ts'

export const DOWNLOADS_AT_ONCE = 4
const REUSES_AT_ONCE = 2048
/** Before each new start, so that an upload can end. */
const SETTLE_PAUSES_MS: readonly number[] = [250, 1000, 2000]

/** The `Fetcher` of the objects below a prefix. */
export async function fetchS3(
  task: FetchTask<S3Origin>,
  network: HttpNetworkOptions = NETWORK,
): Promise<FetchResult | null> {
  const { origin, tree, bytesMax } = task
  using client = new OriginHttpClient(origin.ca, task.signal, network)
  const bucket = new Bucket(client, task)
  for (let round = 0; ; round++) {
    const listing = await list(bucket, bytesMax)
    if (listing.stamp === task.stamp) return null
    const moved = await takeAll(bucket, listing, tree, origin.endpoint === null)
    // A listing is no snapshot. Two equal ones around the downloads show that the bucket has held these files together.
    if (moved === null && (await list(bucket, bytesMax)).stamp === listing.stamp)
      return { stamp: listing.stamp }
    const pauseMs = SETTLE_PAUSES_MS[round]
    if (pauseMs === undefined) {
      const what =
        moved === null
          ? 'the bucket keeps changing'
          : `${quoted(moved.message)} keeps differing from the listing`
      throw new SourceError('SRC_FAILED', `${what}; it is fetched when the uploads have ended`)
    }
    tree.clear()
    await pause(pauseMs, client.signal)
  }
}

/** Answers the first object that has moved. No download is under way afterwards. */
async function takeAll(
  bucket: Bucket,
  { objects, folders }: S3Listing,
  tree: TreeBuilder,
  isAmazon: boolean,
): Promise<S3ObjectChanged | null> {
  for (const folder of folders) tree.folder(folder)
  const lacking: S3Object[] = []
  for (const [i, object] of objects.entries()) {
    if (!tree.reuse({ ...object, isExecutable: false })) lacking.push(object)
    if (i % REUSES_AT_ONCE === 0) await nextTurn()
  }
  const queue = lacking.values()
  const errors: unknown[] = []
  const open = new Set<HttpDownload>()
  const work = async () => {
    for (const object of queue) {
      if (errors.length > 0) return
      const download = await asStored(bucket, object)
      open.add(download)
      try {
        if (errors.length === 0)
          await tree.file({ ...object, isExecutable: false }, contentOf(download, object, isAmazon))
      } finally {
        open.delete(download)
        download.discard()
      }
    }
  }
  const stop = (error: unknown) => {
    errors.push(error)
    // After a move, the others are still of use to the next round.
    if (!(error instanceof S3ObjectChanged))
      for (const download of open) download.fail(new SourceError('SRC_FAILED', 'another download has failed'))
  }
  await Promise.all(Array.from({ length: DOWNLOADS_AT_ONCE }, () => work().catch(stop)))
  if (errors.length === 0) return null
  const failure = errors.find((error) => !(error instanceof S3ObjectChanged))
  if (failure !== undefined) throw failure
  return errors[0] as S3ObjectChanged
}

/**
 * Asks for the bytes that the listing describes. R2 and Google Cloud Storage unpack an object that is stored with gzip unless the
 * request accepts gzip. Other servers would then compress a plain object, so gzip is accepted only in a second request.
 */
async function asStored(bucket: Bucket, { key, etag, bytes }: S3Object): Promise<HttpDownload> {
  const condition = etag === '' ? {} : { 'if-match': `"${etag}"` }
  const hasListedSize = ({ headers }: HttpDownload) => Number(headers['content-length']) === bytes
  const plain = await bucket.get(key, {}, condition)
  if (hasListedSize(plain)) return plain
  plain.discard()
  const packed = await bucket.get(key, {}, { ...condition, 'accept-encoding': 'gzip' })
  if (hasListedSize(packed) || packed.headers['content-encoding'] === undefined) return packed
  packed.discard()
  return bucket.get(key, {}, condition)
}

/** @throws S3ObjectChanged, since some servers ignore If-Match */
function contentOf(download: HttpDownload, object: S3Object, isAmazon: boolean): AsyncIterable<Buffer> {
  const { key, etag, bytes } = object
  const { headers } = download
  const isOther = etag !== '' && bareEtag(headers.etag ?? etag) !== etag
  if (isOther || Number(headers['content-length'] ?? bytes) !== bytes) throw new S3ObjectChanged(key)
  const encryption =
    headers['x-amz-server-side-encryption'] ?? headers['x-amz-server-side-encryption-customer-algorithm']
  // The ETag of an encrypted object only looks like an MD5, except with Amazon's own keys.
  if (/^[\da-f]{32}$/i.test(etag) && (encryption === undefined || (isAmazon && encryption === 'AES256')))
    download.expect('md5', etag.toLowerCase(), 'the MD5 in its ETag')
  return sized(download, object)
}

async function* sized(download: HttpDownload, { key, bytes }: S3Object): AsyncGenerator<Buffer> {
  let count = 0
  for await (const piece of download) {
    count += piece.length
    if (count > bytes) break
    yield piece
  }
  if (count !== bytes)
    throw new SourceError(
      'SRC_FAILED',
      `the download of ${quoted(key)} has not the ${bytes} bytes that are listed`,
    )
}
