import type { Logger } from 'pino'
import type { ConsensusClient } from '../../consensus/client.ts'
import { ClusterKeyring } from '../../discovery/keyring/cluster-keyring.ts'
import type { PeerNames } from '../cluster/peer-names/peer-names.ts'
import type { Config } from '../config/types.ts'
import type { Findings } from '../findings/findings.ts'
import { Revocations } from '../security/revocation/revocations.ts'
import { RevokedList } from '../security/revocation/revoked-list.ts'
import type { Facts } from './facts.ts'

/** Builds the keyring. A change of keys waits for every node of the Raft configuration, even one that is no member now. */
export function composeKeyring(
  { ring, mesh, membership, boundary }: Facts,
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

/** Builds what puts hosts out, and the list that keeps them out. */
export function composeRevocations(
  { dataDir }: Config,
  facts: Facts,
  { findings, peerNames }: { readonly findings: Findings; readonly peerNames: PeerNames },
  { client, log }: { readonly client: ConsensusClient; readonly log: Logger },
): { readonly revoked: RevokedList; readonly revocations: Revocations } {
  const revoked = new RevokedList(dataDir, { client, mesh: facts.mesh, log })
  const revocations = new Revocations({ ...facts, client, peerNames, list: revoked })
  findings.add({ find: () => revocations.findings(), isShared: true })
  return { revoked, revocations }
}
