import type { HttpResponse } from '../../../runtime/http-request.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { pause } from '../../../runtime/wait.ts'
import { DnsWriterError } from '../errors.ts'
import type { FencingContext } from '../writer.ts'
import { Denial } from '../writing/check-steps.ts'
import { assertHolds } from '../writing/fencing.ts'
import { HttpService, unusable } from '../writing/http.ts'
import { canonicalName, isWithin } from '../writing/records.ts'
import { readSecretFile } from '../writing/secret-file.ts'
import { type CloudflareRecord, decodeEnvelope, decodeRecords, type Envelope, isId } from './answers.ts'
import { RequestBudget } from './request-budget.ts'
import type { Sdk } from './sdk.ts'

const PAGE_RECORDS = 5000
export const RECORDS_MAX = 100_000
const RETRY_AFTER_MS = 100
/** A malformed or unknown token, as against one that lacks a right. */
const BAD_TOKEN_CODES: readonly number[] = [1000, 6003, 6111, 9103, 9109]
/** The code 9109 has two more meanings, which only its text tells. */
const LACKS_RIGHT = 'Unauthorized to access'
const WRONG_HOST = 'token from location'

export interface CloudflareOptions {
  readonly zone: string
  /** A file with an API token. */
  readonly tokenFile: string
  /** Ends with `/client/v4`. */
  readonly baseUrl: string
  /** Without it the writer looks the zone up by its name. */
  readonly zoneId?: string | null
  /** The zones of one token share a budget. By default the writer has its own. */
  readonly budget?: RequestBudget
  /** For one request with its whole answer. */
  readonly timeoutMs?: number
}

type Call = (sdk: Sdk) => { asResponse(): Promise<Response> }
/** One request that writes. */
export type CloudflareWrite = (records: Sdk['dns']['records'], zoneId: string) => ReturnType<Call>

/** The requests for one zone. Every method throws DnsWriterError. */
export class CloudflareApi {
  readonly #options: CloudflareOptions
  readonly #service: HttpService
  readonly #budget: RequestBudget
  #foundZoneId: string | null = null

  constructor(options: CloudflareOptions) {
    this.#options = options
    this.#budget = options.budget ?? new RequestBudget()
    this.#service = new HttpService('Cloudflare', options.timeoutMs)
  }

  /** Asks without a token. Any answer but a failure of the service will do. */
  async reach(signal: AbortSignal): Promise<void> {
    const { status } = await this.#service.request(
      `${this.#options.baseUrl.replace(/\/$/, '')}/zones`,
      {},
      signal,
    )
    if (status >= 500) throw unusable('Cloudflare', `HTTP ${status}`)
  }

  /** All records of the zone. It tries twice, because an edit between two pages spoils a listing. */
  async list(signal: AbortSignal): Promise<readonly CloudflareRecord[]> {
    try {
      return await this.#listOnce(signal)
    } catch (error) {
      if (!(error instanceof DnsWriterError) || error.code !== 'DNS_UNAVAILABLE' || signal.aborted)
        throw error
      await pause(RETRY_AFTER_MS, signal)
      return this.#listOnce(signal)
    }
  }

  /** Sends one write, once. Only one that changes nothing goes without a fencing context. */
  async write(
    write: CloudflareWrite,
    fencing: FencingContext | null,
    signal: AbortSignal,
  ): Promise<Envelope> {
    const zoneId = await this.#zoneId(signal)
    const answer = await this.#call((sdk) => write(sdk.dns.records, zoneId), fencing, signal)
    if (answer.status === 403) throw this.#lacksRight('write', answer)
    return answer
  }

  async #listOnce(signal: AbortSignal): Promise<readonly CloudflareRecord[]> {
    const { zone } = this.#options
    const zoneId = await this.#zoneId(signal)
    const records = new Map<string, CloudflareRecord>()
    let total: unknown
    for (let page = 1; records.size !== total; page++) {
      const answer = await this.#call(
        (sdk) => sdk.dns.records.list({ zone_id: zoneId, page, per_page: PAGE_RECORDS }),
        null,
        signal,
      )
      if (!answer.isSuccess) {
        // A zone that was removed and added again has a new id.
        this.#foundZoneId = null
        if (answer.status === 403) throw this.#lacksRight('read', answer)
        throw new Denial(
          'zone',
          `Cloudflare lists no zone with the id ${zoneId} (${answer.why}): correct the id`,
        )
      }
      total ??= answer.total
      if (typeof total !== 'number' || answer.total !== total)
        throw unusable('Cloudflare', 'the pages of the listing do not fit together')
      if (total > RECORDS_MAX)
        throw new Denial('read', `${zone} has over ${RECORDS_MAX} records: give the cluster a smaller zone`)
      const known = records.size
      for (const record of decodeRecords(answer.result)) records.set(record.id, record)
      if (records.size > total || (records.size === known && known < total)) {
        throw unusable('Cloudflare', `the listing has ${records.size} of ${total} records`)
      }
    }
    if (records.values().every(({ name }) => isWithin(name, zone))) return [...records.values()]
    throw new Denial('zone', `the id ${zoneId} belongs to another zone than ${zone}: correct the id`)
  }

  async #zoneId(signal: AbortSignal): Promise<string> {
    const { zone, zoneId } = this.#options
    const known = zoneId ?? this.#foundZoneId
    if (isId(known)) return known
    if (known !== null)
      throw new Denial('zone', "the id of the zone is malformed: copy it from Cloudflare's dashboard")
    const { result, why } = await this.#call((sdk) => sdk.zones.list({ name: zone }), null, signal)
    const named = (Array.isArray(result) ? result : [])
      .map(fieldsOf)
      .filter(({ name }) => typeof name === 'string' && canonicalName(name) === zone)
    // A zone that moves between two accounts stands in both.
    const id = (named.find(({ status }) => status === 'active') ?? named[0])?.id
    if (!isId(id))
      throw new Denial(
        'zone',
        `the token sees no zone ${zone} (${why}): check the name, and give the token Zone / Zone / Read for it`,
      )
    this.#foundZoneId = id
    return id
  }

  /** The package makes the request. The answer is judged here, because the package neither bounds nor validates it. */
  async #call(call: Call, fencing: FencingContext | null, signal: AbortSignal): Promise<Envelope> {
    const { tokenFile, baseUrl } = this.#options
    const token = await readSecretFile(tokenFile)
    if (!/^[\w.~+/-]+=*$/.test(token))
      throw new Denial('credentials', `the token file ${tokenFile} must hold an API token and nothing else`)
    const { createSdk } = await import('./sdk.ts')
    const waitMs = this.#budget.book(performance.now())
    // If the signal ends the pause, the request that follows reports the cancellation.
    if (waitMs > 0) await pause(waitMs, signal)
    const send = async (url: string, { method, headers, body }: RequestInit): Promise<HttpResponse> => {
      if (fencing !== null) assertHolds(fencing)
      const init = { method, headers: Object.fromEntries(new Headers(headers)), body: body?.toString() }
      return this.#service.request(url, init, signal)
    }
    const { status, text } = await new Promise<HttpResponse>((resolve, reject) => {
      const sdk = createSdk(baseUrl, token, async (url, init = {}) => {
        await send(String(url), init).then(resolve, reject)
        return new Response()
      })
      call(sdk)
        .asResponse()
        .catch(() => reject(unusable('Cloudflare', 'its URL cannot be used')))
    })
    const answer = decodeEnvelope(status, status < 300 ? text : text.replaceAll(token, '[token]'))
    if (answer.why.includes(WRONG_HOST)) {
      throw new Denial(
        'credentials',
        `Cloudflare refuses the token from this host (${answer.why}): add the IPv4 and IPv6 address of each node that may write to its IP address filter`,
      )
    }
    const hasBadToken =
      answer.codes.some((code) => BAD_TOKEN_CODES.includes(code)) && !answer.why.includes(LACKS_RIGHT)
    if (status === 401 || hasBadToken) {
      throw new Denial(
        'credentials',
        `Cloudflare refuses the token (${answer.why}): put a valid API token into ${tokenFile}`,
      )
    }
    return answer
  }

  #lacksRight(step: 'read' | 'write', { why }: Envelope): Denial {
    return new Denial(
      step,
      `the token may not ${step} the records of ${this.#options.zone} (${why}): give it Zone / DNS / Edit for this zone`,
    )
  }
}
