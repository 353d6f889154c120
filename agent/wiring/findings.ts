import type { Logger } from 'pino'
import type { DnsServer } from '../../discovery/dns/server.ts'
import type { ServiceFilesReport } from '../../providers/files/service-files.ts'
import { systemClock } from '../../runtime/clock.ts'
import type { Config } from '../config/types.ts'
import type { DockerParts } from '../features/docker/part.ts'
import type { PublicDnsParts } from '../features/public-dns/part.ts'
import type { ReloadableTraefik } from '../features/traefik/reloadable-traefik.ts'
import { Findings } from '../findings/findings.ts'
import { PeerViews } from '../findings/views.ts'
import type { Decisions } from './decisions.ts'
import type { Facts } from './facts.ts'
import { type ClusterParts, clusterSources, livingOthers, meshSources } from './finding-sources/cluster.ts'
import { hostSources } from './finding-sources/host.ts'
import { entranceSources, serviceSources, traefikSources, unpolledMs } from './finding-sources/services.ts'

interface ExaminedParts extends ClusterParts {
  readonly dns: DnsServer
  readonly docker: DockerParts
  readonly traefik: ReloadableTraefik | null
  readonly publicDns: PublicDnsParts
}

/** Builds the findings, with a source for each part. */
export function composeFindings(
  config: Config,
  facts: Facts,
  decisions: Decisions,
  parts: ExaminedParts,
  { files, log }: { readonly files: () => ServiceFilesReport | null; readonly log: Logger },
): Findings {
  const node = config.node.name
  const { client } = decisions.consensus
  const views = new PeerViews({
    reports: facts.reports,
    others: () => livingOthers(facts.membership),
    versionOf: (name) => JSON.stringify(facts.catalog.store.node(name)?.record.version ?? null),
    unpolledMs: () => parts.traefik && unpolledMs(parts.traefik),
    clock: systemClock,
  })
  const findings = new Findings({ node }, { views, timers: systemClock, log })
  const sources = [
    ...clusterSources(node, facts, client, parts),
    ...meshSources(config, facts, client),
    ...hostSources(config, facts, parts.dns),
    parts.docker.findings,
    ...serviceSources(node, facts, files),
    ...traefikSources(node, facts, parts.traefik),
    ...entranceSources(node, decisions, parts.publicDns),
  ]
  for (const source of sources) findings.add(source)
  return findings
}
