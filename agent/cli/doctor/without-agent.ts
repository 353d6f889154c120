import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { listeners, ownerOf } from '../../../discovery/host-sockets.ts'
import { advertisedHost } from '../../../discovery/mesh/address.ts'
import { probe } from '../../../discovery/mesh/guests/probe.ts'
import { Keyring, readClusterKey } from '../../../discovery/mesh/handshake/cluster-key.ts'
import { isLoopback } from '../../config/host-port.ts'
import type { Config } from '../../config/types.ts'
import type { Finding, Summary } from '../../findings/finding.ts'
import { readAddresses, resolve } from '../../findings/probes/addresses.ts'
import { dialOf, TARGETS_MAX } from '../../findings/probes/dials.ts'
import { readDisk } from '../../findings/probes/disk.ts'
import { type Addresses, addressFindings } from '../../findings/rules/addresses.ts'
import { diskFindings, diskSummary, portFindings, type TakenPort } from '../../findings/rules/host.ts'
import { type DialTarget, reachFindings } from '../../findings/rules/reach.ts'

const WILDCARDS = ['0.0.0.0', '::']

/**
 * What would keep an agent with this configuration from starting or joining. It writes nothing.
 * @param mayRun a port whose owner this user cannot see may be the agent's own
 */
export async function examineHost(config: Config, mayRun: boolean): Promise<readonly (Finding | Summary)[]> {
  const node = config.node.name
  const { listen } = config.mesh
  const advertise = config.mesh.advertise ?? { ...listen, host: advertisedHost(listen.host) }
  const addresses = await readAddresses({ node, members: [], listen, advertise, join: config.cluster.join })
  const [disk, taken, ofSeeds] = await Promise.all([
    readDisk(config),
    takenPorts(config),
    dialSeeds(config, addresses),
  ])
  return [
    diskSummary(disk),
    ...diskFindings(node, disk),
    ...portFindings(
      node,
      taken.filter(({ owner }) => owner !== null || !mayRun),
    ),
    ...addressFindings(addresses),
    ...ofSeeds,
  ]
}

async function takenPorts(config: Config): Promise<readonly TakenPort[]> {
  const [tcp, udp] = await Promise.all([listeners('tcp'), listeners('udp')])
  const taken: TakenPort[] = []
  for (const check of ['http', 'mesh', 'dns'] as const) {
    const { host, port } = config[check].listen
    const ips = await resolve(host)
    const rival = [...tcp, ...(check === 'dns' ? udp : [])].find(
      (each) =>
        each.port === port && (WILDCARDS.includes(host) || [...WILDCARDS, ...ips].includes(each.host)),
    )
    if (rival === undefined || (check === 'mesh' && config.cluster.keyFile === null)) continue
    const owner = await ownerOf(rival)
    // An agent that hangs, or is just starting, has its own ports.
    const isAgent = /(constellation[^/ ]*|main\.ts) agent /.test(owner?.command.join(' ') ?? '')
    if (!isAgent) taken.push({ check, port, owner })
  }
  return taken
}

async function dialSeeds({ cluster, dataDir }: Config, addresses: Addresses): Promise<readonly Finding[]> {
  if (cluster.keyFile === null) return []
  const self = addresses.node
  const credentials = {
    clusterName: cluster.name,
    keys: new Keyring([await readClusterKey(cluster.keyFile)]),
  }
  const isHere = (ip: string) => isLoopback(ip) || addresses.interfaces.has(ip)
  const targets = cluster.join
    .filter(({ port }, i) => port !== addresses.port || !addresses.join[i]?.ips.some(isHere))
    .slice(0, TARGETS_MAX)
    .map(formatHostPort)
    .map((address): DialTarget => ({ name: address, address, status: 'seed' }))
  const dials = await Promise.all(
    targets.map(async ({ address }) => dialOf(self, address, await probe({ address }, credentials))),
  )
  // After a change of keys the agent goes by its keyring, and the file may be out of date.
  const hasKeyring = existsSync(join(dataDir, 'keyring.json'))
  const isFine = ({ outcome }: (typeof dials)[number]) =>
    ['ok', 'older_release', hasKeyring && 'other_key'].includes(outcome)
  // One member is enough to join by.
  return dials.some(isFine)
    ? []
    : reachFindings({ self, clusterName: cluster.name, hasLeader: false, targets, dials })
}
