import type { Logger } from 'pino'
import type { DnsServer } from '../../discovery/dns/server.ts'
import type { ServiceFilesReport } from '../../providers/files/service-files.ts'
import { systemClock } from '../../runtime/clock.ts'
import type { Config } from '../config/types.ts'
import type { Codes } from '../findings/catalog.ts'
import { Findings } from '../findings/findings.ts'
import { PeerViews } from '../findings/views.ts'
import type { FeatureViews } from '../http/collaborators.ts'
import type { ConsensusParts } from './consensus.ts'
import type { Facts } from './facts.ts'
import { type ClusterParts, clusterSources, livingOthers, meshSources } from './finding-sources/cluster.ts'
import { hostSources } from './finding-sources/host.ts'
import { serviceSources } from './finding-sources/services.ts'

interface ExaminedParts extends ClusterParts {
  readonly dns: DnsServer
}

interface FindingsCollaborators {
  readonly codes: Codes
  readonly views: FeatureViews
  readonly files: () => ServiceFilesReport | null
  readonly log: Logger
}

/** Builds the findings, with a source for each part of the core. */
export function composeFindings(
  config: Config,
  facts: Facts,
  replicated: ConsensusParts,
  parts: ExaminedParts,
  { codes, views: features, files, log }: FindingsCollaborators,
): Findings {
  const node = config.node.name
  const { client } = replicated.consensus
  const views = new PeerViews({
    reports: facts.reports,
    others: () => livingOthers(facts.membership),
    versionOf: (name) => JSON.stringify(facts.catalog.store.node(name)?.record.version ?? null),
    unpolledMs: () => features.traefik?.unpolledMs() ?? null,
    clock: systemClock,
  })
  const findings = new Findings({ node }, { codes, views, timers: systemClock, log })
  const sources = [
    ...clusterSources(node, facts, client, parts),
    ...meshSources(config, facts, client),
    ...hostSources(config, facts, parts.dns),
    ...serviceSources(node, facts, files),
  ]
  for (const source of sources) findings.add(source)
  return findings
}
