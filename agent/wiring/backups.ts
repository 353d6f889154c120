import { KeyBackup } from '../../consensus/forwarding/key-backup.ts'
import { Backups } from '../cluster/snapshot/backups.ts'
import type { ReplicaNode } from '../cluster/snapshot/plan.ts'
import type { ClusterSnapshotSchedule } from '../cluster/snapshot/schedule.ts'
import { ok } from '../findings/finding.ts'
import { backupFindings } from '../findings/rules/backups.ts'
import type { FindingSource } from '../findings/source.ts'
import { expectedMembers } from '../security/access/announcement.ts'
import type { ConsensusParts } from './consensus.ts'

/** Builds what saves and restores snapshots. */
export function composeBackups({ settings, membership, ring, client, levels }: ConsensusParts): Backups {
  const { cluster, node, dataDir } = settings.running
  const nodes = (): readonly ReplicaNode[] => {
    const status = client.status()
    const unheard = status.peers.filter(({ id }) => membership.get(id) === undefined)
    return [...expectedMembers(membership, status), ...unheard.map(({ id }) => ({ id, name: id }))]
  }
  const storeBytesMax = (): number => settings.running.kv.storeBytesMax
  return new Backups(
    { cluster: cluster.name, node: node.name, dataDir },
    { keys: new KeyBackup(client), client, ring, levels, nodes, storeBytesMax, wall: Date.now },
  )
}

/** The findings about the scheduled snapshots of this node. */
export function scheduleFindings(node: string, schedule: ClusterSnapshotSchedule): FindingSource {
  return {
    find: () => backupFindings(node, schedule.state()),
    summaries: () => [ok('backup', 'no scheduled snapshot has failed or is overdue')],
  }
}
