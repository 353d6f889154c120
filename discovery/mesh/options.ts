import type { MeshAddress } from './address.ts'
import type { MeshLimits } from './limits.ts'

/** Settings of the mesh of one node. */
export interface Libp2pMeshOptions {
  /** The identity of the node is stored here. */
  readonly dataDir: string
  readonly clusterName: string
  /** The cluster keys, the primary first. A peer that holds any of them is a member. Empty: a lone node, which neither listens nor dials. */
  readonly keys: readonly Uint8Array[]
  /** Port 0 picks a free one. */
  readonly listen: MeshAddress
  /** The address others dial. Null: the listen address, or the first external address when that is a wildcard. */
  readonly advertise: MeshAddress | null
  /** Nodes outside the network of this one cannot dial it. Default: false. */
  readonly behindNat?: boolean
  /** What the release of this node understands, from 0 to 255. Peers learn it in the handshake. Default: none is told. */
  readonly level?: number
  readonly limits?: Partial<MeshLimits>
}
