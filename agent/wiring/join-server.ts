import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { formerClusterCalls } from '../cluster/joining/former-cluster.ts'
import { JoinServer, type JoinServerCollaborators } from '../cluster/joining/member/join-server.ts'
import { NEWCOMER, OPERATOR, pendingIdentityFile } from '../cluster/joining/messages.ts'
import { clusterTag } from '../cluster/joining/token.ts'
import type { Config } from '../config/types.ts'
import type { DiscoveryParts } from './facts.ts'

/** Lets `init`, `join` and `invite` talk to this agent on its mesh port. Returns a function that stops it. */
export function openJoinServer(
  config: Config,
  collaborators: JoinServerCollaborators & Pick<DiscoveryParts, 'mesh'>,
): () => void {
  const { mesh, client, log } = collaborators
  const server = new JoinServer(
    { node: config.node.name, clusterName: config.cluster.name },
    { ...collaborators, formerCluster: () => formerClusterCalls(collaborators) },
  )
  mesh.guests.set(OPERATOR, (visit) => server.operator(visit))
  mesh.guests.set(NEWCOMER, (visit) => server.newcomer(visit))
  // From now on this identity may vote. A later `join` on a host that has lost its log must not take it up again.
  const stopWatching = client.onStatus(({ clusterId }) => {
    if (clusterId === null) return
    stopWatching()
    const file = join(config.dataDir, pendingIdentityFile(clusterTag(clusterId)))
    rm(file, { force: true }).catch((error: unknown) => log.warn({ err: error }, `${file} cannot be removed`))
  })
  return () => {
    stopWatching()
    mesh.guests.delete(OPERATOR)
    mesh.guests.delete(NEWCOMER)
  }
}
