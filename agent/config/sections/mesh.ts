import type { HostPort } from '../../../discovery/host-port.ts'
import type { Given } from '../given.ts'
import { isLoopback } from '../host-port.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { dialAddress, integer, listenAddress } from '../values.ts'

/** The settings below `mesh`. */
export const MESH_SETTINGS = {
  'mesh.listen': {
    kind: listenAddress(),
    default: '127.0.0.1:7946',
    flag: '--mesh',
    doc: 'Address on which other nodes of the cluster connect.',
    read: (config) => config.mesh.listen,
  },
  'mesh.advertise': {
    kind: dialAddress(),
    default: 'derived from mesh.listen',
    doc: 'Address that other nodes are told to dial, if it differs from mesh.listen.',
    read: (config) => config.mesh.advertise,
  },
  'mesh.connections_max': {
    kind: integer(4, 2048),
    default: '128',
    doc: 'If there are more other nodes than this, the node stays connected to some of them and dials the others when it has a message for them.',
    class: 'cluster',
    read: (config) => config.mesh.connectionsMax,
  },
  'mesh.on_demand_max': {
    kind: integer(16, 8192),
    default: '512',
    doc: 'Most connections besides the permanent ones. Further connections are refused.',
    read: (config) => config.mesh.onDemandMax,
  },
} satisfies Section

/** The settings below `mesh` with their defaults. */
export function meshConfig(given: Given, joinList: readonly HostPort[]): Config['mesh'] {
  const get = given.reader<typeof MESH_SETTINGS>()
  const listen = get('mesh.listen') ?? { host: '127.0.0.1', port: 7946 }
  const remote = joinList.find((address) => !isLoopback(address.host))
  if (remote !== undefined && isLoopback(listen.host) && get('mesh.advertise') === undefined) {
    given.warn(
      'mesh.listen',
      `${listen.host} is this host only, and nodes such as ${remote.host} cannot connect to it`,
    )
  }
  return {
    listen,
    advertise: get('mesh.advertise') ?? null,
    connectionsMax: get('mesh.connections_max') ?? 128,
    onDemandMax: get('mesh.on_demand_max') ?? 512,
  }
}
