import type { HttpResponse } from '../../../runtime/http-request.ts'
import type { AddressSet } from '../writer.ts'
import { Denial } from '../writing/check-steps.ts'
import { HttpService, unusable } from '../writing/http.ts'
import type { DnsChangeObstacle } from '../writing/obstacles.ts'
import { isWithin } from '../writing/records.ts'
import {
  decodeEndpoints,
  decodeFilter,
  PLUGIN,
  type PluginRecord,
  recordsOf,
  type WebhookEndpoint,
} from './endpoints.ts'

/** Plugins compare it letter by letter. */
const MEDIA_TYPE = 'application/external.dns.webhook+json;version=1'
/** How long a plugin may take to list a record that it has accepted. */
const LATE_MS_MAX = 10 * 60_000

/** The body of a write. `updateOld[i]` becomes `updateNew[i]`. */
export type Edits = Record<'create' | 'updateOld' | 'updateNew' | 'delete', WebhookEndpoint[]>

/** The four requests of external-dns's webhook protocol. Every method throws DnsWriterError. */
export class Plugin {
  readonly zone: string
  readonly #url: string
  readonly #service: HttpService
  /** When the plugin accepted each record that it has not listed since, by `name value`. */
  readonly #unlisted = new Map<string, number>()

  constructor(zone: string, url: string, timeoutMs?: number) {
    this.zone = zone
    this.#url = url.replace(/\/$/, '')
    this.#service = new HttpService(PLUGIN, timeoutMs)
  }

  /** Asks which names the plugin serves. */
  async negotiate(signal: AbortSignal): Promise<(name: string) => boolean> {
    const answer = await this.#request('/', null, signal)
    const text = textOf(answer, 'server')
    if (answer.headers['content-type']?.replaceAll(' ', '').startsWith(MEDIA_TYPE)) return decodeFilter(text)
    throw new Denial(
      'server',
      'the answer is not that of an external-dns webhook: check the URL, whose port is usually 8888',
    )
  }

  /** The records of the zone. */
  async list(signal: AbortSignal): Promise<readonly PluginRecord[]> {
    const endpoints = decodeEndpoints(textOf(await this.#request('/records', null, signal), 'read'))
    const records = recordsOf(endpoints).filter(({ name }) => isWithin(name, this.zone))
    for (const { name, value } of records) this.#unlisted.delete(`${name} ${value}`)
    for (const [key, at] of this.#unlisted)
      if (performance.now() - at > LATE_MS_MAX) this.#unlisted.delete(key)
    return records
  }

  /** Whether the plugin has lately accepted this address and not listed it yet. Its marker has to stay. */
  mayListLate(name: string, address: string): boolean {
    return this.#unlisted.has(`${name} ${address}`)
  }

  /** The records that the plugin would store for these sets. */
  async adjust(sets: readonly AddressSet[], signal: AbortSignal): Promise<readonly PluginRecord[]> {
    if (sets.length === 0) return []
    const endpoints = sets.map(({ name, type, values, ttlSeconds }) => ({
      dnsName: name,
      recordType: type,
      targets: values,
      recordTTL: ttlSeconds,
    }))
    return recordsOf(
      decodeEndpoints(textOf(await this.#request('/adjustendpoints', endpoints, signal), 'read')),
    )
  }

  /** Answers null, or the plugin's objection. After an objection any part of the edits may have been applied. */
  async write(edits: Partial<Edits>, signal: AbortSignal): Promise<DnsChangeObstacle | null> {
    const answer = await this.#request('/records', edits, signal)
    if (answer.status < 300) {
      for (const { name, value } of recordsOf([...(edits.create ?? []), ...(edits.updateNew ?? [])]))
        this.#unlisted.set(`${name} ${value}`, performance.now())
      return null
    }
    // Plugins answer 500 whatever went wrong, also for one record that their service does not take.
    if ([400, 409, 422, 500].includes(answer.status))
      return {
        kind: answer.status === 500 ? 'failed' : 'denied',
        why: `${PLUGIN} answers ${describe(answer)}: see its log`,
      }
    throw failure(answer, 'write')
  }

  #request(path: string, body: object | null, signal: AbortSignal): Promise<HttpResponse> {
    const init =
      body === null
        ? { headers: { accept: MEDIA_TYPE } }
        : {
            method: 'POST',
            headers: { accept: MEDIA_TYPE, 'content-type': MEDIA_TYPE },
            body: JSON.stringify(body),
          }
    return this.#service.request(this.#url + path, init, signal)
  }
}

function textOf(answer: HttpResponse, step: Denial['step']): string {
  if (answer.status !== 200) throw failure(answer, step)
  return answer.text
}

function failure(answer: HttpResponse, step: Denial['step']): Error {
  if (answer.status >= 500) return unusable(PLUGIN, describe(answer))
  return new Denial(step, `${PLUGIN} answers ${describe(answer)}: check its URL, and see its log`)
}

/** The body is left out: plugins pass on errors of their service, which may hold their credentials. */
function describe({ status }: HttpResponse): string {
  return `HTTP ${status}`
}
