/* The only file that imports the package. It names two resources, so that the bundle leaves out all others. */
import { BaseRecords } from 'cloudflare/resources/dns/records'
import { BaseZones } from 'cloudflare/resources/zones/zones'
import { createClient } from 'cloudflare/tree-shakable'

/** The part of Cloudflare's client that the writer uses. */
export interface Sdk {
  readonly dns: { readonly records: BaseRecords }
  readonly zones: BaseZones
}

/** A client that logs nothing, takes no credentials from the environment, and repeats no request: the lease may have ended meanwhile. */
export function createSdk(baseURL: string, apiToken: string, fetch: typeof globalThis.fetch): Sdk {
  return createClient({
    resources: [BaseRecords, BaseZones],
    baseURL,
    apiToken,
    apiKey: null,
    apiEmail: null,
    userServiceKey: null,
    fetch,
    maxRetries: 0,
    logLevel: 'off',
  })
}
