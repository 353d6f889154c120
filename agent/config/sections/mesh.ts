import type { HostPort } from '../../../discovery/host-port.ts'
import type { Given } from '../given.ts'
import { isLoopback } from '../host-port.ts'
import { settingsOf, unset } from '../setting.ts'
import type { Config } from '../types.ts'
import { dialAddress, flag, integer, listenAddress } from '../values.ts'

const setting = settingsOf((config) => config.mesh)

/** The settings below `mesh`. */
export const MESH_SETTINGS = {
  'mesh.listen': setting(
    listenAddress(),
    '127.0.0.1:7946',
    'Address on which other nodes of the cluster connect.',
    'listen',
    { flag: '--mesh' },
  ),
  'mesh.advertise': setting(
    dialAddress(),
    unset('derived from mesh.listen'),
    'Address that other nodes are told to dial, if it differs from mesh.listen.',
    'advertise',
  ),
  'mesh.behind_nat': setting(
    flag(),
    'false',
    'Nodes outside the network of this one cannot dial it. It dials them, and other members relay where neither end can. `join` sets it.',
    'behindNat',
  ),
  'mesh.connections_max': setting(
    integer(4, 2048),
    '128',
    'If there are more other nodes than this, the node stays connected to some of them and dials the others when it has a message for them.',
    'connectionsMax',
    { class: 'cluster' },
  ),
  'mesh.on_demand_max': setting(
    integer(16, 8192),
    '512',
    'Most connections besides the permanent ones. Further connections are refused.',
    'onDemandMax',
  ),
}

/** The settings below `mesh` with their defaults. */
export function meshConfig(given: Given, joinList: readonly HostPort[]): Config['mesh'] {
  const mesh = given.fields(MESH_SETTINGS)
  const remote = joinList.find((address) => !isLoopback(address.host))
  if (remote !== undefined && isLoopback(mesh.listen.host) && mesh.advertise === null) {
    given.warn(
      'mesh.listen',
      `${mesh.listen.host} is this host only, and nodes such as ${remote.host} cannot connect to it`,
    )
  }
  return mesh
}
