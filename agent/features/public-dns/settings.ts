import { zoneOf } from '../../../providers/public-dns/plan/names.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import type { Section } from '../../config/setting.ts'
import type { DnsServiceConfig, PublicDnsConfig } from './options.ts'
import { DNS_PROVIDERS, type DnsProvider, TABLE } from './table.ts'

/** The settings of public DNS. The options are null without any zone, which is the default. */
export const PUBLIC_DNS_SETTINGS: FeatureSettings<PublicDnsConfig | null> = {
  table: TABLE,
  read,
  group: {
    name: 'public DNS',
    paths: /^(public_dns|providers\.(cloudflare|rfc2136|dns_webhook))\./,
    switches: DNS_PROVIDERS.map((provider) => `providers.${provider}.zone`),
  },
  addresses: (options) => ({ needsPublic: options !== null }),
}

/** Reads no secret, because the agent also runs without one. */
function read(given: Given): PublicDnsConfig | null {
  const get = given.reader(TABLE)
  const service = <Own>(provider: DnsProvider, own: Own): (DnsServiceConfig & Own) | null => {
    const zones = [...new Set(get(`providers.${provider}.zone`))]
    const dryRun = get(`providers.${provider}.dry_run`)
    return zones.length === 0
      ? null
      : { zones, dryRun, lbAddresses: get(`providers.${provider}.lb_addresses`), ...own }
  }
  const server = get('providers.rfc2136.server')
  const config: PublicDnsConfig = {
    ...given.fields(TABLE),
    hasDefaultNames: !given.found.has('public_dns.names'),
    cloudflare: service('cloudflare', {
      zoneId: get('providers.cloudflare.zone_id'),
      tokenFile: get('providers.cloudflare.token_file'),
      baseUrl: get('providers.cloudflare.base_url'),
      proxied: get('providers.cloudflare.proxied'),
      proxiedByName: get('providers.cloudflare.proxied_by_name'),
    }),
    rfc2136:
      server === null
        ? null
        : service('rfc2136', {
            server,
            keyFile: get('providers.rfc2136.key_file'),
          }),
    dns_webhook: service('dns_webhook', {
      url: get('providers.dns_webhook.url'),
      markers: get('providers.dns_webhook.markers'),
      wildcards: get('providers.dns_webhook.wildcards'),
    }),
  }
  for (const provider of DNS_PROVIDERS) demand(given, `providers.${provider}.`, 'zone')
  demand(given, 'providers.rfc2136.', 'server')
  const zones = DNS_PROVIDERS.flatMap((provider) => config[provider]?.zones ?? [])
  if (zones.length === 0) return null
  if (config.cloudflare?.zoneId && config.cloudflare.zones.length > 1)
    given.refuse(
      'providers.cloudflare.zone_id',
      'fits only one zone; leave it out and let the token list zones',
    )
  for (const key of ['public_dns.ttl_by_name', 'providers.cloudflare.proxied_by_name'] as const) {
    for (const name of Object.keys(get(key)).filter((each) => zoneOf(each, zones) === undefined))
      given.refuse(key, `"${name}" is in no zone; write a full name in ${zones.join(', ')}`)
  }
  return config
}

/** A section with any setting needs this one. A file with only what belongs to the node may leave it to the cluster. */
function demand(given: Given, section: string, name: string): void {
  const key = section + name
  if (given.found.has(key) || given.isRefused(key)) return
  const others = [...given.found.keys()].filter((path) => path.startsWith(section))
  const shared = others.find((path) => (TABLE as Section<never>)[path]?.class === 'cluster')
  if (shared !== undefined) {
    const what = `not set, and ${shared} has no effect without it`
    given.problems.push({ where: given.where(shared), key, what, allowed: null })
  } else if (others[0] !== undefined) given.warn(others[0], `has an effect only if the cluster sets ${key}`)
}
