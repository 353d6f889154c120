import { SourceError } from '../../errors.ts'
import type { S3Origin } from '../../source.ts'
import { parseUrl } from '../http/request.ts'

/** Where the objects of an origin are. */
export interface S3Location {
  readonly bucket: string
  /** Empty, or with a slash at its end: `site` must not take in `site-old/`. */
  readonly prefix: string
  /** The URL of the bucket, without a slash at its end. */
  readonly base: string
}

/** The prefix is taken as it is written, without percent-decoding, as `aws s3` does. @throws SourceError `SRC_REFUSED` */
export function locationOf({ url, endpoint, region }: S3Origin): S3Location {
  const [, bucket, folder = ''] = /^s3:\/\/([a-z0-9][\w.-]{0,254})(?:\/(.*))?$/is.exec(url) ?? []
  if (bucket === undefined || !url.isWellFormed() || /(^|\/)\.\.?(\/|$)/.test(folder))
    throw new SourceError('SRC_REFUSED', 'the address of the source is not s3://BUCKET or s3://BUCKET/FOLDER')
  if (!/^[a-z0-9][\w-]{0,62}$/i.test(region))
    throw new SourceError('SRC_REFUSED', 'the region is no name such as eu-central-1')
  const prefix = folder === '' || folder.endsWith('/') ? folder : `${folder}/`
  if (endpoint !== null) {
    const { origin, pathname } = parseUrl(endpoint, 'the endpoint')
    return { bucket, prefix, base: `${origin}${pathname.replace(/\/$/, '')}/${bucket}` }
  }
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
  // Amazon's certificate covers one more label, so no bucket with a dot.
  return {
    bucket,
    prefix,
    base: /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`,
  }
}

/** The URL of an object, or with an empty key that of the bucket. It is encoded as the signature wants it. */
export function urlOf({ base }: S3Location, key: string, query: Readonly<Record<string, string>> = {}): URL {
  const url = new URL(key === '' ? base : `${base}/${key.split('/').map(encode).join('/')}`)
  url.search = Object.entries(query)
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join('&')
  return url
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}
