import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import { argument, listed } from '../../../runtime/words.ts'
import { explained, type Finding, finding } from '../finding.ts'

/** Members that do not answer, and a cluster that is too small to lose one. `raftPeers`: how many nodes Raft has, stopped ones too. */
export function memberFindings(
  members: readonly (Pick<Member, 'name' | 'address' | 'status'> & Partial<Pick<Member, 'meta'>>)[],
  raftPeers: number,
): readonly Finding[] {
  const found = members.flatMap(({ name: node, address, status }) => {
    if (status === 'suspect')
      return finding('host-suspect', { node, seen: `${node} (${address}) has missed its probes` })
    if (status !== 'failed') return []
    const remedy = `Start the host or its agent. If it is gone for good: \`sudo constellation forget ${argument(node, 'NAME')}\`.`
    return finding('host-failed', { node, seen: `${node} (${address}) does not answer`, remedy })
  })
  const present = members.filter(({ status }) => status !== 'left')
  // Visitors cannot come to a host behind NAT, so nobody has added it to take over from the other.
  if (present.length !== 2 || raftPeers > 2 || present.some(({ meta = {} }) => isBehindNat({ meta })))
    return found
  const hosts = present.map(({ name }) => name)
  const texts = explained(
    `${listed(hosts)} are the only hosts, so a takeover is manual`,
    'if one dies, run `sudo constellation projects takeover NAME` on the other',
  )
  return [...found, finding('two-hosts', { node: null, ...texts })]
}
