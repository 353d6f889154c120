import type { DnsServer } from '../../../discovery/dns/server.ts'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { ok } from '../../findings/finding.ts'
import { readDisk, SyncTimer } from '../../findings/probes/disk.ts'
import { askResolvers } from '../../findings/probes/resolvers.ts'
import {
  type DiskFacts,
  diskFindings,
  diskSummary,
  loadFindings,
  resolverFindings,
  slowDiskFindings,
} from '../../findings/rules/host.ts'
import type { FindingSource } from '../../findings/source.ts'
import { VERSION } from '../../version.ts'
import type { DiscoveryParts } from '../facts.ts'

/** Processor, disk and resolvers of this host. */
export function hostSources(
  { config, membership }: DiscoveryParts,
  dns: DnsServer,
): readonly FindingSource[] {
  const node = config.node.name
  const syncTimer = new SyncTimer(config.dataDir)
  let reading: Promise<DiskFacts> | null = null
  // Questions to a file system that hangs must not use up the threads of the pool.
  const disk = (): Promise<DiskFacts> =>
    (reading ??= readDisk(config).finally(() => {
      reading = null
    }))
  return [
    {
      find: () => loadFindings(node, membership.lateMs),
      summaries: () => [ok('health', `the agent of ${node}, version ${VERSION}, answers in time`)],
    },
    {
      find: async () => diskFindings(node, await disk()),
      probe: async () => slowDiskFindings(node, await syncTimer.measure()),
      summaries: async () => [diskSummary(await disk())],
    },
    {
      probe: async () =>
        dns.isListening ? resolverFindings(node, await askResolvers(node, config.dns.domain, dns)) : [],
      summaries: () => (dns.isListening ? [ok('dns', `listens on ${formatHostPort(dns.address())}`)] : []),
    },
  ]
}
