import { isPublic } from '../../../providers/node-facts/addresses.ts'
import { RequestBudget } from '../../../providers/public-dns/cloudflare/request-budget.ts'
import type { ZoneOptions } from '../../../providers/public-dns/keeper/zone-keeper.ts'
import type { ZonePolicy } from '../../../providers/public-dns/plan/desired.ts'
import type { DnsWriter } from '../../../providers/public-dns/writer.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { DnsServiceConfig, PublicDnsConfig } from './options.ts'

const webhookModule = onFirstUse<typeof import('../../../providers/public-dns/webhook/writer.ts')>(
  import.meta,
  '../../../providers/public-dns/webhook/writer.ts',
)
const rfc2136Module = onFirstUse<typeof import('../../../providers/public-dns/rfc2136/writer.ts')>(
  import.meta,
  '../../../providers/public-dns/rfc2136/writer.ts',
)
const cloudflareModule = onFirstUse<typeof import('../../../providers/public-dns/cloudflare/writer.ts')>(
  import.meta,
  '../../../providers/public-dns/cloudflare/writer.ts',
)

interface DnsService extends DnsServiceConfig, Partial<Pick<ZonePolicy, 'proxied' | 'proxiedByName'>> {
  readonly wildcards?: boolean | 'auto'
  readonly secretFile: string | null
  readonly writerOf: (zone: string) => DnsWriter
}

/** Each zone of the settings with its writer. @param addresses the floating ones */
export function zonesOf(
  publicDns: PublicDnsConfig | null,
  addresses: readonly string[],
): readonly ZoneOptions[] {
  if (publicDns === null) return []
  const { names, ttlSeconds, ttlByName, intervalMs, deleteAfterMs, deletionsMax } = publicDns
  const services = servicesOf(publicDns)
  const everyZone = services.flatMap(({ zones }) => zones)
  // Visitors reach a private floating address through the router, which is the public address of the holder.
  const floating = addresses.filter((address) => isPublic(address, 4) || isPublic(address, 6))
  return services.flatMap((service) => {
    const { zones, dryRun, secretFile, proxied = null, proxiedByName = {} } = service
    const lbAddresses = service.lbAddresses.length > 0 ? service.lbAddresses : floating
    const shared = {
      siblings: zones,
      everyZone,
      names,
      wildcards: wildcardsOf(service, publicDns),
      lbAddresses,
      ttlSeconds,
      ttlByName,
      proxied,
      proxiedByName,
    }
    return zones.map((zone) => {
      const writer = service.writerOf(zone)
      const name = everyZone.indexOf(zone) === everyZone.lastIndexOf(zone) ? zone : `${writer.kind}/${zone}`
      return {
        name,
        writer,
        policy: { zone, ...shared },
        dryRun,
        secretFile,
        intervalMs,
        deleteAfterMs,
        deletionsMax,
      }
    })
  })
}

function wildcardsOf(
  { wildcards = true }: DnsService,
  { hasDefaultNames }: PublicDnsConfig,
): ZonePolicy['wildcards'] {
  if (wildcards === 'auto') return hasDefaultNames ? 'in-use' : 'asked'
  return wildcards ? undefined : 'none'
}

function servicesOf({ cloudflare, rfc2136, dns_webhook: webhook }: PublicDnsConfig): readonly DnsService[] {
  const budget = new RequestBudget()
  const services: readonly (DnsService | null)[] = [
    cloudflare && {
      ...cloudflare,
      secretFile: cloudflare.tokenFile,
      writerOf: (zone) => new (cloudflareModule().CloudflareWriter)({ ...cloudflare, zone, budget }),
    },
    rfc2136 && {
      ...rfc2136,
      secretFile: rfc2136.keyFile,
      writerOf: (zone) => new (rfc2136Module().Rfc2136Writer)({ ...rfc2136, zone }),
    },
    webhook && {
      ...webhook,
      secretFile: null,
      writerOf: (zone) => new (webhookModule().WebhookWriter)({ ...webhook, zone }),
    },
  ]
  return services.filter((service) => service !== null)
}
