import { formatHostPort } from '../../discovery/host-port.ts'
import { MeshError } from '../../discovery/mesh/errors.ts'
import { waitFor } from '../../runtime/wait.ts'
import type { AppliedSettings } from '../cluster/settings/node-settings.ts'
import type { HttpCollaborators } from '../http/collaborators.ts'
import { buildHttpServer } from '../http/server.ts'
import { HttpListeners } from '../process/listeners.ts'
import { addPageRoutes } from '../ui/routes.ts'
import { VERSION } from '../version.ts'
import type { Core } from './core.ts'
import type { DiscoveryParts } from './facts.ts'
import { takeOverWith } from './pair.ts'

/** How long the other node may take to answer, and then to introduce itself. */
const STEP_MS_MAX = 5000

interface AgentParts extends Pick<HttpCollaborators, 'features' | 'logFeed' | 'traceRequests'> {
  readonly leave: () => Promise<void>
  readonly reload: () => Promise<AppliedSettings>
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
      takeOver: (order) => takeOverWith(core, order),
      leaseMoves: leases,
      dnsAddress: () => (dns.isListening ? formatHostPort(dns.address()) : null),
      operations: { leave, reload, join: (address) => joinThrough(address, core) },
    },
  )
  return new HttpListeners({ ...config, connectionsMax }, { https, http })
}

/**
 * Connects to the node at a mesh address, and resolves when this node lists it as alive. The node's own address is no mistake,
 * because scripts give every node the same list. @throws MeshError
 */
async function joinThrough(
  address: string,
  { mesh, membership }: Pick<DiscoveryParts, 'mesh' | 'membership'>,
): Promise<void> {
  const peer = await mesh.dial(address, AbortSignal.timeout(STEP_MS_MAX)).catch((error: unknown) => {
    if (error instanceof MeshError && error.code === 'MSH_SELF') return mesh.id
    throw error
  })
  const isListed = (): boolean => membership.get(peer)?.status === 'alive'
  if (await waitFor(isListed, (listener) => membership.onChange(listener), STEP_MS_MAX)) return
  throw new MeshError(
    'MSH_TIMEOUT',
    'the node there answers but has not become a member; see the logs of both',
  )
}
