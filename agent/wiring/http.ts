import { formatHostPort } from '../../discovery/host-port.ts'
import type { Applied } from '../cluster/settings/node-settings.ts'
import type { HttpCollaborators } from '../http/collaborators.ts'
import { buildHttpServer } from '../http/server.ts'
import { HttpListeners } from '../process/listeners.ts'
import { addPageRoutes } from '../ui/routes.ts'
import { VERSION } from '../version.ts'
import type { Core } from './core.ts'
import { joinThrough } from './join.ts'

interface AgentParts extends Pick<HttpCollaborators, 'features' | 'logFeed' | 'traceRequests'> {
  readonly leave: () => Promise<void>
  readonly reload: () => Promise<Applied>
}

/** Builds the HTTP interface over all other parts. It does not listen yet. */
export function composeHttp(core: Core, { leave, reload, ...agent }: AgentParts): HttpListeners {
  const { config, client, catalog, leases, dns, https } = core
  const connectionsMax = core.descriptors.httpClients
  const http = buildHttpServer(
    { config, version: VERSION, addPageRoutes, limits: { connectionsMax } },
    {
      ...core,
      ...agent,
      log: core.logger('http'),
      settings: core.clusterSettings,
      consensus: client,
      catalog: catalog.store,
      local: catalog.local,
      leases: { list: () => leases.annotated() },
      leaseMoves: leases,
      dnsAddress: () => (dns.isListening ? formatHostPort(dns.address()) : null),
      operations: { leave, reload, join: (address) => joinThrough(address, core) },
    },
  )
  return new HttpListeners({ ...config, connectionsMax }, { https, http })
}
