/* The drain that a host gives itself while it shuts down. It never replaces another cordon, and an operator's cordon overwrites it. */

import {
  type CallOptions,
  CORDON_BY_SHUTDOWN,
  type ConsensusClient,
  cordonCommand,
  uncordonCommand,
} from '../../../../consensus/client.ts'
import type { Member } from '../../../../discovery/membership/types.ts'

type Client = Pick<ConsensusClient, 'read' | 'propose'>

/** Notifications keep silent about a drained host, so the drain of a host that stays off must end. */
const DRAIN_TTL_MS = 300_000

/**
 * Drains a node unless it has a cordon, and resolves when this node's copy of the state shows the result.
 * @param exempt names of the services that keep their traffic
 * @throws ConsensusError
 */
export async function drainForShutdown(
  client: Client,
  { id, name }: Pick<Member, 'id' | 'name'>,
  exempt: readonly string[],
  call: CallOptions,
): Promise<void> {
  const drain = cordonCommand(id, name, true, exempt)
  await client.propose({ ...drain, flags: CORDON_BY_SHUTDOWN, cas: 0, ttlMs: DRAIN_TTL_MS }, call)
  await client.read('default', call)
}

/** Ends the drain that the last shutdown of a node has left. Without such a drain it needs no leader. @throws ConsensusError */
export async function endShutdownDrain(client: Client, id: string, call: CallOptions): Promise<void> {
  const uncordon = uncordonCommand(id)
  const cordon = (await client.read('stale')).view.kvGet(uncordon.key)
  if (cordon?.flags === CORDON_BY_SHUTDOWN)
    await client.propose({ ...uncordon, cas: cordon.modifyIndex }, call)
}
