import { lookup } from 'node:dns/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { networkQueries } from '../../../../providers/certificates/dns-01/queries.ts'
import { Dns01Solver } from '../../../../providers/certificates/dns-01/solver.ts'
import type { Solver } from '../../../../providers/certificates/ordering/solver.ts'
import { isPublic } from '../../../../providers/node-facts/addresses.ts'
import type { Host } from '../../../contract/host.ts'
import type { CertificatesOptions } from '../settings.ts'

/** The solver of DNS-01. It does nothing until an order needs it. */
export function setUpDns01(host: Host<CertificatesOptions>): Solver {
  const options = () => ({
    isOnlyChoice: host.options().challenge === 'dns',
    waitMs: host.options().dnsWaitMs,
  })
  return new Dns01Solver(options, {
    zones: {
      list: async (signal) => (await host.views.dnsZones?.list(signal)) ?? [],
      changeChallenges: async (request, signal) =>
        (await host.views.dnsZones?.changeChallenges(request, signal)) ?? [],
    },
    queries: networkQueries(() => host.config().dns.recursors),
    waiting: { now: host.clock.now, sleep: (ms, signal) => sleep(ms, undefined, { signal }) },
    isCaPublic: () => isCaPublic(host.options()),
  })
}

/** A CA is private if it needs a root of its own, or has only private addresses. */
export async function isCaPublic({
  directory,
  caFile,
}: Pick<CertificatesOptions, 'directory' | 'caFile'>): Promise<boolean> {
  if (caFile !== null) return false
  const host = new URL(directory).hostname.replace(/^\[|\]$/g, '')
  const found = await lookup(host, { all: true }).catch(() => null)
  return found === null || found.some(({ address }) => isPublic(address, 4) || isPublic(address, 6))
}
