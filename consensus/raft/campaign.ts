import { allNodes, isVoter } from './configuration.ts'
import type { RaftLog } from './log.ts'
import type { Outgoing } from './outgoing.ts'
import type { Configuration, MessageType, NodeId } from './types.ts'

/**
 * Why a node asks for votes: to see whether it could win an election, to win it, or because the leader hands over to
 * it.
 */
export type CampaignKind = 'preVote' | 'vote' | 'transfer'

/** Asks every voter for its vote in `term`, including this node. */
export function askForVotes(
  kind: CampaignKind,
  candidate: {
    readonly id: NodeId
    readonly term: number
    readonly log: RaftLog
    readonly configuration: Configuration
  },
  outgoing: Outgoing,
): void {
  const { id: self, term, log, configuration } = candidate
  const pre = kind === 'preVote'
  const type: MessageType = pre ? 'preVote' : 'vote'
  const committed = { commit: log.committedIndex, context: log.termAt(log.committedIndex) ?? 0 }
  const request = {
    term,
    index: log.lastIndex,
    logTerm: log.lastTerm,
    ...committed,
    transfer: kind === 'transfer',
  }
  for (const id of allNodes(configuration)) {
    if (!isVoter(configuration, id)) continue
    // This node's own vote counts only once it is durable (failure catalog B5).
    if (id === self) outgoing.sendAfterPersist(pre ? 'preVoteResponse' : 'voteResponse', id, { term })
    else if (pre) outgoing.send(type, id, request)
    // The others may not elect it before that either. Example: three of five nodes vote for it. It leads, sends entry
    // (9, term 4), and crashes with term 3 on its disk. Two of them elect it in term 4 again, and it sends another
    // entry (9, term 4). A vote also rests on the log named in the request, so that log must be durable too.
    else outgoing.sendAfterPersist(type, id, request)
  }
}
