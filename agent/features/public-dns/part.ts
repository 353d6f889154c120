import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { ConsensusClient } from '../../../consensus/client.ts'
import { AGENT_SESSION_NAME } from '../../../consensus/leases/session-names.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import { RequestBudget } from '../../../providers/dns/cloudflare/request-budget.ts'
import { CloudflareWriter } from '../../../providers/dns/cloudflare/writer.ts'
import { DnsOrders } from '../../../providers/dns/keeper/orders.ts'
import { PublicDns } from '../../../providers/dns/keeper/public-dns.ts'
import type { ZoneOptions } from '../../../providers/dns/keeper/zone-keeper.ts'
import type { ZonePolicy } from '../../../providers/dns/plan/desired.ts'
import { Rfc2136Writer } from '../../../providers/dns/rfc2136/writer.ts'
import { WebhookWriter } from '../../../providers/dns/webhook/writer.ts'
import type { DnsWriter } from '../../../providers/dns/writer.ts'
import { isPublic } from '../../../providers/node-facts/addresses.ts'
import { systemClock } from '../../../runtime/clock.ts'
import type { Config, DnsServiceConfig, PublicDnsConfig } from '../../config/types.ts'
import type { Decisions } from '../../wiring/decisions.ts'
import type { Facts } from '../../wiring/facts.ts'

/** What keeps the zones, and what takes the orders of operators to it. A node without DNS settings has both, with no zones. */
export interface PublicDnsParts {
  readonly zones: PublicDns
  readonly orders: DnsOrders
  /** Takes new settings for the same zones. */
  configure(next: Config): void
}

interface DnsService extends DnsServiceConfig, Partial<Pick<ZonePolicy, 'proxied' | 'proxiedByName'>> {
  readonly wildcards?: boolean | 'auto'
  readonly secretFile: string | null
  readonly writerOf: (zone: string) => DnsWriter
}

/** Builds these parts. None is started. */
export function composePublicDns(
  config: Config,
  { catalog, membership, mesh, self }: Facts,
  { consensus: { client }, leases }: Decisions,
  collaborators: { readonly isComplete: () => boolean; readonly log: Logger; readonly metrics: Registry },
): PublicDnsParts {
  const onAbility = (count: number): void => {
    self.dnsZones = count
    self.announce(membership, client.status())
  }
  const silent = () => silentNodes(membership, client)
  const zones = new PublicDns(
    { node: config.node.name, zones: zonesOf(config) },
    { ...collaborators, client, catalog: catalog.store, leases, now: systemClock.now, silent, onAbility },
  )
  let inForce = config.publicDns
  const configure = (next: Config): void => {
    if (!isDeepStrictEqual(inForce, next.publicDns)) zones.configure(zonesOf(next))
    inForce = next.publicDns
  }
  return { zones, configure, orders: new DnsOrders({ dns: zones, mesh, membership }) }
}

/**
 * Names of the suspect members whose lease session has ended. Gossip takes long to call a host failed when several vanish
 * together, because fewer can confirm it. The leader is a second witness.
 */
export async function silentNodes(
  membership: Pick<Membership, 'members'>,
  client: ConsensusClient,
): Promise<readonly string[]> {
  const suspects = membership.members().filter(({ status }) => status === 'suspect')
  if (suspects.length === 0) return []
  const { view } = await client.read('stale')
  const heard = new Set(
    view
      .sessions()
      .filter(({ name }) => name === AGENT_SESSION_NAME)
      .map(({ node }) => node),
  )
  return suspects.map(({ name }) => name).filter((name) => !heard.has(name))
}

/** Each zone of the settings with its writer. */
export function zonesOf({ publicDns, lb }: Config): readonly ZoneOptions[] {
  if (publicDns === null) return []
  const { names, ttlSeconds, ttlByName, intervalMs, deleteAfterMs, deletionsMax } = publicDns
  const services = servicesOf(publicDns)
  const everyZone = services.flatMap(({ zones }) => zones)
  // Visitors reach a private floating address through the router, which is the public address of the holder.
  const floating = lb.addresses.filter((address) => isPublic(address, 4) || isPublic(address, 6))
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
      writerOf: (zone) => new CloudflareWriter({ ...cloudflare, zone, budget }),
    },
    rfc2136 && {
      ...rfc2136,
      secretFile: rfc2136.keyFile,
      writerOf: (zone) => new Rfc2136Writer({ ...rfc2136, zone }),
    },
    webhook && { ...webhook, secretFile: null, writerOf: (zone) => new WebhookWriter({ ...webhook, zone }) },
  ]
  return services.filter((service) => service !== null)
}
