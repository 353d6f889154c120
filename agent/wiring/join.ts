import { MeshError } from '../../discovery/mesh/errors.ts'
import { waitFor } from '../../runtime/wait.ts'
import type { DiscoveryParts } from './facts.ts'

/** How long the other node may take to answer, and then to introduce itself. */
const STEP_MS_MAX = 5000

/**
 * Connects to the node at a mesh address, and resolves when this node lists it as alive. The node's own address is no mistake,
 * because scripts give every node the same list. @throws MeshError
 */
export async function joinThrough(
  address: string,
  { mesh, membership }: Pick<DiscoveryParts, 'mesh' | 'membership'>,
): Promise<void> {
  const peer = await mesh.dial(address, AbortSignal.timeout(STEP_MS_MAX)).catch((error: unknown) => {
    if (error instanceof MeshError && error.code === 'MSH_SELF') return mesh.id
    throw error
  })
  const isListed = (): boolean => membership.get(peer)?.status === 'alive'
  if (await waitFor(isListed, (listener) => membership.onChange(listener), STEP_MS_MAX)) return
  throw new MeshError(
    'MSH_TIMEOUT',
    'the node there answers but has not become a member; see the logs of both',
  )
}
