import type { Logger } from 'pino'
import type { ConsensusClient } from '../../consensus/client.ts'
import { ClusterKeyring } from '../../discovery/keyring/cluster-keyring.ts'
import type { DiscoveryParts } from './facts.ts'

/** Builds the keyring. A change of keys waits for every node of the Raft configuration, even one that is no member now. */
export function composeKeyring(
  { ring, mesh, membership, boundary }: DiscoveryParts,
  { client, log }: { readonly client: Pick<ConsensusClient, 'status'>; readonly log: Logger },
): ClusterKeyring {
  const belonging = () => {
    const ids = client.status().peers.map(({ id }) => id)
    return ids.length === 0 ? null : ids
  }
  const keyring = new ClusterKeyring({}, { store: ring, mesh, membership, belonging, log })
  // A peer connects before gossip has said that it is one of ours.
  boundary.onChange((id) =>
    keyring.exchange(mesh.connected().filter((peer) => id === mesh.id || id === peer)),
  )
  return keyring
}
