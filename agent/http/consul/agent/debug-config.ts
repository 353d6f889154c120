import { formatHostPort } from '../../../../discovery/host-port.ts'
import { formatGoDuration } from '../../../../runtime/duration.ts'
import type { HttpContext } from '../../collaborators.ts'
import { CONSUL_VERSION, DATACENTER, nodeUuid, splitAddress } from '../json.ts'

/** Consul's port of a listener that is switched off. */
const NO_PORT = -1

/** The `DebugConfig` of agent/self: the settings from which clients learn an agent's addresses and features, by Consul's names. */
export function debugConfigJson({ config, membership }: HttpContext): Record<string, unknown> {
  const { id, name, address, meta } = membership.local()
  const { host, port } = splitAddress(address)
  // The member has the actual port if the setting is 0.
  const http = meta.http ?? formatHostPort(config.http.listen)
  const dns = formatHostPort(config.dns.listen)
  return {
    Datacenter: DATACENTER,
    PrimaryDatacenter: DATACENTER,
    NodeName: name,
    NodeID: nodeUuid(id),
    Version: CONSUL_VERSION,
    ServerMode: true,
    DevMode: false,
    Bootstrap: config.cluster.bootstrapExpect === 1,
    BootstrapExpect: config.cluster.bootstrapExpect,
    DataDir: config.dataDir,
    BindAddr: config.mesh.listen.host,
    AdvertiseAddrLAN: host,
    AdvertiseAddrWAN: host,
    SerfAdvertiseAddrLAN: `tcp://${address}`,
    RPCAdvertiseAddr: `tcp://${address}`,
    SerfPortLAN: port,
    SerfPortWAN: NO_PORT,
    ServerPort: port,
    ClientAddrs: [config.http.listen.host],
    HTTPAddrs: [`tcp://${http}`],
    HTTPPort: splitAddress(http).port,
    HTTPSPort: NO_PORT,
    GRPCPort: NO_PORT,
    GRPCTLSPort: NO_PORT,
    DNSAddrs: [`tcp://${dns}`, `udp://${dns}`],
    DNSPort: config.dns.listen.port,
    DNSDomain: `${config.dns.domain}.`,
    SessionTTLMin: formatGoDuration(config.sessions.ttlMinMs),
    KVMaxValueSize: config.kv.valueBytesMax,
    ACLsEnabled: false,
    ConnectEnabled: false,
    EnableDebug: false,
  }
}
