import { AwsV4Signer } from 'aws4fetch'
import { readUpTo } from '../../../../runtime/read.ts'
import { pause } from '../../../../runtime/wait.ts'
import { SourceError } from '../../errors.ts'
import type { S3Origin } from '../../source.ts'
import type { FetchTask } from '../fetcher.ts'
import type { OriginHttpClient } from '../http/client.ts'
import type { HttpDownload } from '../http/download.ts'
import { secretLine } from '../http/secret.ts'
import { locationOf, type S3Location, urlOf } from './location.ts'
import { refusalOf } from './refusal.ts'
import { textOf } from './xml.ts'

/** Among thousands of requests some fail, and S3 expects them to be sent again. */
const RETRY_PAUSES_MS: readonly number[] = [100, 1000]
const ERROR_BYTES_MAX = 64 * 1024

/** An object is no longer what the listing said. */
export class S3ObjectChanged extends Error {}

/** Sends signed requests to the bucket of an origin, or plain ones if that names no secret. */
export class Bucket {
  readonly location: S3Location
  readonly #client: OriginHttpClient
  readonly #origin: FetchTask<S3Origin>['origin']
  readonly #keys: { readonly accessKeyId: string; readonly secretAccessKey: string } | null
  readonly #signingKeys = new Map<string, ArrayBuffer>()

  /** @throws SourceError `SRC_REFUSED` if the origin is not valid */
  constructor(client: OriginHttpClient, { origin, secret }: FetchTask<S3Origin>) {
    this.location = locationOf(origin)
    this.#client = client
    this.#origin = origin
    if ((secret === null) !== (origin.user === null) || !/^[!-~]+$/.test(origin.user ?? '-'))
      throw new SourceError(
        'SRC_REFUSED',
        'S3 needs the id of an access key as --user and its secret key as --secret, or neither',
      )
    this.#keys = secret && {
      accessKeyId: origin.user ?? '',
      secretAccessKey: secretLine(secret, origin.secret).trim(),
    }
  }

  /**
   * Asks for an object, or with an empty key for the listing.
   * @throws S3ObjectChanged if the object is gone or fails the condition; SourceError for another status than 200
   */
  async get(
    key: string,
    query: Readonly<Record<string, string>>,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<HttpDownload> {
    const url = urlOf(this.location, key, query)
    for (const pauseMs of RETRY_PAUSES_MS) {
      try {
        return await this.#ask(url, key, headers)
      } catch (error) {
        if (!(error instanceof SourceError) || error.code !== 'SRC_FAILED') throw error
        await pause(pauseMs, this.#client.signal)
      }
    }
    return this.#ask(url, key, headers)
  }

  async #ask(url: URL, key: string, headers: Readonly<Record<string, string>>): Promise<HttpDownload> {
    const { bucket } = this.location
    const download = await this.#client.request(
      url,
      await this.#signed(url, headers),
      key || `s3://${bucket}`,
    )
    if (download.status === 200) return download
    const xml = await readUpTo(download, ERROR_BYTES_MAX, () => new Error()).then(String, () => '')
    const isGone = download.status === 404 && textOf(xml, 'Code') !== 'NoSuchBucket'
    if (key !== '' && (isGone || download.status === 412)) throw new S3ObjectChanged(key)
    throw refusalOf(download, xml, this.#origin, { host: url.host, bucket, key })
  }

  async #signed(
    url: URL,
    headers: Readonly<Record<string, string>>,
  ): Promise<Readonly<Record<string, string>>> {
    if (this.#keys === null) return headers
    const { region } = this.#origin
    // The front ends of R2 and Google rewrite this header, which would break a signature that covers it.
    const { 'accept-encoding': _unsigned, ...signed } = headers
    const signer = new AwsV4Signer({
      ...this.#keys,
      url: url.href,
      headers: signed,
      service: 's3',
      region,
      cache: this.#signingKeys,
    })
    return { ...headers, ...Object.fromEntries((await signer.sign()).headers) }
  }
}
