import { spreadOverZones } from '../../runtime/zones.ts'
import { isJoint } from '../raft/configuration.ts'
import type { ConfigChange, ConfigChangeStep, Configuration, NodeId } from '../raft/types.ts'

/** What the leader knows about a node of the configuration. */
export interface Candidate {
  readonly id: NodeId
  /** It answers and is close behind the leader's log. */
  readonly caughtUp: boolean
  /** It has been silent for longer than its grace period. */
  readonly gone: boolean
  /** An operator has decided that it must not vote. */
  readonly cordoned: boolean
  /** It has answered without a break for long enough to get a vote. */
  readonly settled: boolean
  /** How often it was recently lost and came back. */
  readonly flaps: number
  /** Nodes of one zone may fail together. Null while the leader does not know the zone. */
  readonly zone: string | null
  /** Other nodes cannot dial it. */
  readonly isBehindNat?: boolean
}

interface Pruning {
  /** Whether it removes them from the configuration. */
  readonly enabled: boolean
  /** It never reduces the number of voters below this. */
  readonly votersMin: number
}

/** No restriction. */
export const PRUNE_ALL: Pruning = { enabled: true, votersMin: 0 }

/** A learner counts as caught up if it is at most this many entries behind. */
const CAUGHT_UP_ENTRIES = 64
/** Fewer voters tolerate no failure, so their number is never reduced below this just to make it odd. */
const VOTERS_MIN = 3
/**
 * Maximum number of voters. With more, every write would wait for more disks, to tolerate more failures than ever
 * happen at once.
 */
export const VOTERS_MAX = 7

/**
 * True if a node with this `progress` can become a voter. A node that has never acknowledged anything cannot, however
 * short the log: it may never have started, and would still count in the size of the quorum.
 */
export function isCaughtUp(
  progress: { readonly recentActive: boolean; readonly matchIndex: number },
  committedIndex: number,
): boolean {
  const { recentActive, matchIndex } = progress
  return recentActive && matchIndex > 0 && matchIndex + CAUGHT_UP_ENTRIES >= committedIndex
}

/**
 * The next step towards an odd number of living voters, at most `target`; null if nothing needs to change. There is one
 * change at a time. There is none during a joint configuration, and none without a living majority, which could not
 * commit it.
 *
 * A learner is *ready* if it has caught up, has settled and is not cordoned. Those of the zones with the fewest
 * voters come first, and then those that were lost least often.
 *
 * 1. Ready learners replace voters that are gone, in one change. Gone voters without a replacement leave if an odd
 *    number of at least three voters remains. Example: one of three voters is gone and there is no learner. Two voters
 *    tolerate no failure, and neither do three of which one is dead. But if the dead one comes back, three tolerate one
 *    failure again. So it stays.
 * 2. Voters beyond the target become learners, or leave if they are gone. This never affects the leader, and never more
 *    than a minority.
 * 3. A cordoned voter changes places with a ready learner. Without one it stays, unless the number of voters is even:
 *    one fewer tolerates as many failures. A cordoned leader also stays, because it hands leadership over first. If it
 *    is the only voter, it changes places while it leads.
 * 4. Ready learners become voters, two at a time if that keeps the number odd: an even number tolerates no more
 *    failures than one fewer.
 * 5. Learners that are gone leave, except in a cluster of two: that learner may have taken over (ADR 65).
 * 6. A voter changes places with a ready learner if that spreads the voters better over the zones.
 * 7. The only voter changes places with a ready learner if it is behind NAT and the learner is not.
 *
 * `pruning` can keep the nodes that are gone. Then steps 1 and 5 are skipped, and step 2 makes them learners. The
 * number of voters never falls below its `votersMin`.
 */
export function nextVoterChange(
  configuration: Configuration,
  candidates: readonly Candidate[],
  target: number,
  leader: NodeId,
  pruning: Pruning = PRUNE_ALL,
): ConfigChange | null {
  if (isJoint(configuration)) return null
  const { voters, learners } = configuration
  const gone = new Set(candidates.filter((candidate) => candidate.gone).map(({ id }) => id))
  const staying = candidates.filter(({ id, gone, cordoned }) => voters.includes(id) && !gone && !cordoned)
  const able = candidates
    .filter(({ id }) => learners.includes(id))
    .filter(({ caughtUp, gone, cordoned, settled }) => caughtUp && settled && !gone && !cordoned)
    .sort((a, b) => a.flaps - b.flaps)
  const heirs = spread(able, staying)
  const ready = heirs.map(({ id }) => id)
  const goneVoters = voters.filter((id) => gone.has(id))
  if (2 * goneVoters.length >= voters.length) return null
  const choices = [
    pruning.enabled
      ? replacement(voters.length - goneVoters.length, goneVoters, ready, target, pruning.votersMin)
      : [],
    demotion(voters, candidates, target, leader, pruning),
    relief(voters, candidates, ready, leader, pruning.votersMin),
    promotion(voters.length, ready, target),
    pruning.enabled && voters.length + learners.length > 2
      ? removal(learners.filter((id) => gone.has(id)))
      : [],
    exchange(voters, candidates, heirs, leader),
    outOfNat(voters, candidates, heirs),
  ]
  const steps = choices.find(({ length }) => length > 0)
  return steps === undefined ? null : { steps }
}

/**
 * The change that makes `node` a voter on an operator's order. The number of voters grows up to `target`. Beyond that
 * the node replaces the least useful voter, so that `nextVoterChange` has nothing to undo, unless the spread over the
 * zones would have needed the leader to give up its vote.
 */
export function changeForNewVoter(
  configuration: Configuration,
  candidates: readonly Candidate[],
  target: number,
  leader: NodeId,
  node: NodeId,
): ConfigChange {
  const { voters } = configuration
  const [leaving] = voters.length < target ? [] : dispensable(voters, candidates, leader, node)
  const place = leaving === undefined ? [] : [dismissal(leaving)]
  return { steps: [...place, ...addition([node])] }
}

/**
 * True if moving a vote to `zone` from the zone with the most voters spreads them better. False while a zone is
 * unknown. Each such move narrows the gap between two zones, so the moves come to an end.
 */
export function lacksVoter(zone: string | null, voters: readonly Pick<Candidate, 'zone'>[]): boolean {
  const zones = Map.groupBy(voters, (voter) => voter.zone)
  if (zone === null || zones.has(null)) return false
  const after = (zones.get(zone)?.length ?? 0) + 1
  // Four voters as 3 + 1 survive the loss of one of their zones, and as 2 + 2 of neither.
  return 2 * after < voters.length && zones.values().some(({ length }) => length > after)
}

function spread(nodes: readonly Candidate[], chosen: readonly Candidate[]): Candidate[] {
  return spreadOverZones(nodes, chosen, ({ zone }) => zone ?? '')
}

/**
 * Moves one vote to a zone that lacks one. Both steps are one change, so the number of voters never drops. Nothing
 * forces it, so it waits until all voters are well, and passes over a learner that was lost lately.
 */
function exchange(
  voters: readonly NodeId[],
  candidates: readonly Candidate[],
  ready: readonly Candidate[],
  leader: NodeId,
): ConfigChangeStep[] {
  const voting = candidates.filter(({ id }) => voters.includes(id))
  const isWell = ({ id, caughtUp, settled, gone, cordoned }: Candidate): boolean =>
    !cordoned && (id === leader || (caughtUp && settled && !gone))
  const heir = ready.find(({ zone, flaps }) => flaps === 0 && lacksVoter(zone, voting))
  if (heir === undefined || !voting.every(isWell)) return []
  const [leaving] = dispensable(voters, candidates, leader)
  return leaving === undefined ? [] : [dismissal(leaving), ...addition([heir.id])]
}

/** A server that shuts down hands its vote to a host at home. Afterwards its visitors must not depend on that home's line. */
function outOfNat(
  voters: readonly NodeId[],
  candidates: readonly Candidate[],
  ready: readonly Candidate[],
): ConfigChangeStep[] {
  const only = voters.length === 1 ? candidates.find(({ id }) => id === voters[0]) : undefined
  const heir = ready.find(({ isBehindNat }) => !isBehindNat)
  return only?.isBehindNat && heir !== undefined ? [dismissal(only), ...addition([heir.id])] : []
}

function removal(nodes: readonly NodeId[]): ConfigChangeStep[] {
  return nodes.map((node) => ({ kind: 'remove', node }))
}

function addition(nodes: readonly NodeId[]): ConfigChangeStep[] {
  return nodes.map((node) => ({ kind: 'addVoter', node }))
}

function dismissal({ id, gone }: Candidate): ConfigChangeStep {
  return { kind: gone ? 'remove' : 'addLearner', node: id }
}

/**
 * Voters that could stop voting, the least useful first: gone, cordoned, of the zone with the most voters, lost most
 * often, last in order. Never the leader. `newcomer` is about to vote, and counts for its zone.
 */
function dispensable(
  voters: readonly NodeId[],
  candidates: readonly Candidate[],
  leader: NodeId,
  newcomer?: NodeId,
): Candidate[] {
  const byFitness = (a: Candidate, b: Candidate): number =>
    Number(a.gone) - Number(b.gone) || Number(a.cordoned) - Number(b.cordoned)
  const bestFirst = candidates
    .filter(({ id }) => voters.includes(id) && id !== leader)
    .sort((a, b) => byFitness(a, b) || a.flaps - b.flaps || voters.indexOf(a.id) - voters.indexOf(b.id))
  const staying = candidates.filter(({ id }) => id === leader || id === newcomer)
  return spread(bestFirst, staying).sort(byFitness).reverse()
}

function replacement(
  living: number,
  gone: readonly NodeId[],
  ready: readonly NodeId[],
  target: number,
  votersMin: number,
): ConfigChangeStep[] {
  const swaps = Math.max(0, Math.min(gone.length, ready.length, target - living))
  const left = living + swaps
  const allLeave = left % 2 === 1 && left >= Math.max(VOTERS_MIN, votersMin)
  return [...removal(allLeave ? gone : gone.slice(0, swaps)), ...addition(ready.slice(0, swaps))]
}

/** Replaces one cordoned voter at a time, so that each change leaves a healthy configuration. */
function relief(
  voters: readonly NodeId[],
  candidates: readonly Candidate[],
  ready: readonly NodeId[],
  leader: NodeId,
  votersMin: number,
): ConfigChangeStep[] {
  const leaving = candidates.find(
    ({ id, cordoned, gone }) =>
      cordoned && !gone && voters.includes(id) && (id !== leader || voters.length === 1),
  )
  if (leaving === undefined) return []
  const [heir] = ready
  if (heir !== undefined) return [dismissal(leaving), ...addition([heir])]
  const spare = voters.length > Math.max(VOTERS_MIN, votersMin)
  return voters.length % 2 === 0 && spare ? [dismissal(leaving)] : []
}

function promotion(voters: number, ready: readonly NodeId[], target: number): ConfigChangeStep[] {
  const possible = Math.min(target, voters + ready.length)
  const wanted = possible % 2 === 0 ? possible - 1 : possible
  return addition(ready.slice(0, Math.max(0, wanted - voters)))
}

function demotion(
  voters: readonly NodeId[],
  candidates: readonly Candidate[],
  target: number,
  leader: NodeId,
  { enabled, votersMin }: Pruning,
): ConfigChangeStep[] {
  const wanted = Math.max(target, votersMin)
  const surplus = Math.min(voters.length - wanted, Math.floor((voters.length - 1) / 2))
  if (surplus <= 0) return []
  return dispensable(voters, candidates, leader)
    .slice(0, surplus)
    .map((voter) => dismissal({ ...voter, gone: voter.gone && enabled }))
}
