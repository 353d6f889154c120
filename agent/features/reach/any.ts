import { join } from 'node:path'
import type { RecordVersion } from '../../../discovery/catalog/types.ts'
import { isBehindNat } from '../../../discovery/membership/nat.ts'
import { MeshError } from '../../../discovery/mesh/errors.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { completeness } from '../../../providers/reach/any/completeness.ts'
import { PartitionGuard } from '../../../providers/reach/any/partition-guard.ts'
import { AnyProxy } from '../../../providers/reach/any/proxy.ts'
import type { ReachOptions } from '../../../providers/reach/options.ts'
import type { Reach } from '../../../providers/reach/reach.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { KeptFile } from '../../../runtime/kept-file.ts'
import type { Host } from '../../contract/host.ts'

const VERSION_REPORT = 'record-version'
const ASK_MS = 1500

/** Builds the addresses of services from what the agent offers. */
export function anyProxy(host: Host, { listeners, dialer }: Reach, options: () => ReachOptions): AnyProxy {
  const { mesh, membership, client, readiness, reports, clock } = host
  const catalog = host.catalog.store
  const heldVersion = (id: PeerId): RecordVersion | undefined => catalog.held(id)?.version
  reports.offer(VERSION_REPORT, () => heldVersion(mesh.id))
  const guard = new PartitionGuard({
    leaderContactMs() {
      const { leader, lastContactMs } = client.status()
      return leader === null ? null : lastContactMs
    },
    statusOf: (id) => membership.get(id)?.status,
    heldVersion,
    askVersion: (id) => askVersion(reports, id),
    clock,
  })
  const progress = () => ({
    isSynced: catalog.synced,
    hasCaughtUp: readiness.caughtUpIndex !== null,
    peers: client.status().peers.map(({ id }) => id),
    members: membership.members(),
    hasRecord: (id: PeerId) => heldVersion(id) !== undefined,
  })
  return new AnyProxy({
    ...host,
    ...{ options, catalog, guard, listeners, dialer },
    self: { id: mesh.id, name: host.node },
    zone: host.config().node.meta.zone,
    isBeyondNat: (id) => isBeyondNat(host, id),
    isComplete: completeness(progress, clock),
    file: new KeptFile({ path: join(host.config().dataDir, 'any.json'), throttleMs: 50 }, host),
  })
}

/** Whether another host is behind NAT, and not in the network of this one. Only a direct connection between the two shows that it is. */
export function isBeyondNat({ mesh, membership }: Pick<Host, 'mesh' | 'membership'>, id: PeerId): boolean {
  if (id === mesh.id || !isBehindNat(membership.get(id))) return false
  return !mesh.behindNat || !mesh.connected().includes(id) || mesh.via(id) !== null
}

async function askVersion(reports: Host['reports'], id: PeerId): Promise<RecordVersion | null> {
  try {
    const { incarnation, sequence } = fieldsOf(
      await reports.ask(id, VERSION_REPORT, null, { timeoutMs: ASK_MS }),
    )
    if (typeof incarnation === 'number' && typeof sequence === 'number') return { incarnation, sequence }
  } catch (error) {
    // An agent of an earlier release has no such report, but it has answered.
    if (error instanceof MeshError && error.code === 'MSH_REMOTE') return null
    throw error
  }
  throw new Error('its catalog has not started')
}
