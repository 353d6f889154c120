import type { Logger } from 'pino'
import { formatHostPort } from '../../discovery/host-port.ts'
import type { Applied } from '../cluster/settings/node-settings.ts'
import type { Config } from '../config/types.ts'
import type { HttpCollaborators } from '../http/collaborators.ts'
import { buildHttpServer } from '../http/server.ts'
import type { DescriptorShares } from '../process/descriptors.ts'
import { HttpListeners } from '../process/listeners.ts'
import { VERSION } from '../version.ts'
import type { ConsensusParts } from './consensus.ts'
import type { Facts } from './facts.ts'
import { joinThrough } from './join.ts'
import type { Surface } from './surface.ts'

interface AgentParts
  extends Pick<HttpCollaborators, 'features' | 'files' | 'metrics' | 'logFeed' | 'traceRequests'> {
  readonly log: Logger
  readonly descriptors: DescriptorShares
  readonly onLeave: () => Promise<void>
  readonly onReload: () => Promise<Applied>
}

/** Builds the HTTP interface over all other parts. It does not listen yet. */
export function composeHttp(
  config: Config,
  { mesh, membership, catalog, health, events, reports }: Facts,
  { consensus, leases, migration }: ConsensusParts,
  surface: Surface,
  { descriptors, onLeave, onReload, ...agent }: AgentParts,
): HttpListeners {
  const connectionsMax = descriptors.httpClients
  const http = buildHttpServer(
    { config, version: VERSION, limits: { connectionsMax } },
    {
      ...agent,
      ...surface,
      ...surface.protection,
      ...{ membership, health, events, reports, migration },
      consensus: consensus.client,
      catalog: catalog.store,
      local: catalog.local,
      leases: { list: () => leases.annotated() },
      leaseMoves: leases,
      dnsAddress: () => (surface.dns.isListening ? formatHostPort(surface.dns.address()) : null),
      operations: {
        leave: onLeave,
        reload: onReload,
        join: (address) => joinThrough(address, { mesh, membership }),
      },
    },
  )
  return new HttpListeners({ ...config, connectionsMax }, { ...surface.protection, http })
}
