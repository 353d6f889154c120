import { FETCH_HEADER } from '../../../../runtime/http-request.ts'
import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { OriginCredentials, S3Origin } from '../../source.ts'
import type { HttpDownload } from '../http/download.ts'
import { textOf } from './xml.ts'

/** S3 refuses a signature whose time is further off. */
const SKEW_MS_MAX = 15 * 60_000
const WORD = /^[\w.-]{1,64}$/

/** Says what to do about an error of S3. It repeats only single words of the answer, whose text may quote the request. */
export function refusalOf(
  { status, headers }: Pick<HttpDownload, 'status' | 'headers'>,
  xml: string,
  origin: S3Origin & OriginCredentials,
  asked: { readonly host: string; readonly bucket: string; readonly key: string },
): SourceError {
  const word = (text: unknown) => (typeof text === 'string' && WORD.test(text) ? text : '')
  const code = word(textOf(xml, 'Code'))
  const region = word(textOf(xml, 'Region')) || word(headers['x-amz-bucket-region'])
  const skewMs = Math.abs(Date.parse(headers.date ?? '') - Date.now())
  const what = asked.key === '' ? `list the bucket "${asked.bucket}"` : `read ${quoted(asked.key)}`
  const answer = `"${asked.host}" answers ${status}${code && ` ${code}`}`
  const refused = (why: string) => new SourceError('SRC_REFUSED', `${why} (${answer})`)
  if (headers[FETCH_HEADER] !== undefined)
    return refused('the endpoint is the API of an agent, which cannot be a source')
  if (isPassing(status)) return new SourceError('SRC_FAILED', `cannot ${what}: ${answer}`)
  if (code === 'RequestTimeTooSkewed' || (status === 403 && origin.secret !== null && skewMs > SKEW_MS_MAX))
    return new SourceError(
      'SRC_FAILED',
      `the clocks of this host and of the server differ too much; set them (${answer})`,
    )
  if (code === 'NoSuchBucket') return refused(`there is no bucket "${asked.bucket}"`)
  if (code === 'InvalidAccessKeyId') return refused('the server does not know the access key; check --user')
  if (region !== '' && region !== origin.region)
    return refused(`the bucket is not in the region ${origin.region}; use --region ${region}`)
  if (code === 'SignatureDoesNotMatch')
    return refused(`the secret "${origin.secret}" is not the secret key of that access key`)
  if (code === 'AuthorizationHeaderMalformed' || (status >= 300 && status < 400))
    return refused('the bucket is elsewhere; check --region and --endpoint')
  if (code === 'InvalidObjectState') return refused(`cannot ${what}, which is archived; restore it`)
  if (status !== 401 && status !== 403) return refused(`cannot ${what}; check the bucket and --endpoint`)
  if (origin.secret !== null) return refused(`the access key may not ${what}`)
  return refused(`not everybody may ${what}; name an access key with --user and its secret key with --secret`)
}

/** Whether the same request may succeed a moment later. */
export function isPassing(status: number): boolean {
  return status >= 500 || status === 408 || status === 429
}
