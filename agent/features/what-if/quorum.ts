import type { ConsensusStatus, EtcdStatus } from '../../../consensus/client.ts'
import type { Member } from '../../../discovery/membership/types.ts'
import { isUnknownReport, type NodeReports } from '../../../discovery/mesh/reports.ts'
import { counted, listed } from '../../../runtime/words.ts'
import type { Consequence, Judgement } from '../../contract/consequence.ts'
import { majorityOf, votersOf } from '../../findings/rules/raft.ts'
import type { EtcdHosts } from './etcd-hosts.ts'

/** The cluster as it is now. */
export interface QuorumFacts {
  readonly status: Pick<ConsensusStatus, 'leader' | 'peers' | 'joint' | 'etcd' | 'moving'>
  readonly living: readonly Member[]
  readonly alreadyDown: readonly string[]
  /** The living voters that have not answered just now. Gossip takes some seconds to notice a failure. */
  readonly silent: readonly Member[]
  readonly etcdHosts: EtcdHosts
}

const ASK_MS = 2000
const EFFECT = 'nothing can be written, and nothing moves'
const ADD_HOSTS =
  'grow the cluster to three hosts with `sudo constellation invite`; the third needs no Docker'

/** Asks the living voters for the report `name`, and returns those that do not answer. Never rejects. */
export async function silentVoters(
  reports: Pick<NodeReports, 'askAll'>,
  name: string,
  { status, living }: Pick<QuorumFacts, 'status' | 'living'>,
  signal: AbortSignal,
): Promise<readonly Member[]> {
  const ids = new Set(votersOf(status).flat())
  const request = { name, question: () => null, read: () => null, timeoutMs: ASK_MS, signal }
  const { missing } = await reports.askAll(
    living.filter(({ id }) => ids.has(id)),
    request,
  )
  return [...missing].flatMap(([member, error]) => (isUnknownReport(error) ? [] : member))
}

/** Tells whether these members could commit without all others. */
export function quorumOf(left: readonly Member[], facts: QuorumFacts): Consequence {
  const kind = 'quorum'
  const { etcd, leader, moving } = facts.status
  if (left.length === 0)
    return { kind, outcome: 'down', text: 'no host remains', remedy: raftRemedy(left, facts) }
  if (moving !== undefined) return { kind, outcome: 'unknown', text: moving }
  const found = etcd === undefined ? raftQuorum(left, facts) : etcdQuorum(left, etcd, facts.etcdHosts)
  // Such a node may lack voters and whole projects, so it must not say that all is well.
  if (found.outcome === 'holds' && leader === null)
    return { kind, outcome: 'unknown', text: `${found.text}, but this node has no leader even now` }
  const answering = left.filter((member) => !facts.silent.includes(member))
  if (found.outcome === 'holds' && etcd === undefined && raftQuorum(answering, facts).outcome === 'down')
    return {
      kind,
      outcome: 'unknown',
      text: `${found.text}, but ${listed(facts.silent.map(({ name }) => name))} did not answer`,
    }
  return { kind, ...found }
}

function raftQuorum(left: readonly Member[], facts: QuorumFacts): Judgement {
  const ids = new Set(left.map(({ id }) => id))
  const groups = votersOf(facts.status)
    .filter((voters) => voters.length > 0)
    .map((voters) => ({ all: voters.length, count: voters.filter((id) => ids.has(id)).length }))
  const lacking = groups.find(({ all, count }) => count < majorityOf(all))
  const group = lacking ?? groups[0]
  if (group === undefined) return { outcome: 'unknown', text: 'this node has not heard who votes' }
  const text = `${group.count} of ${counted(group.all, 'voter')} left`
  return lacking === undefined
    ? { outcome: 'holds', text }
    : { outcome: 'down', text: `${text}: ${EFFECT}`, remedy: raftRemedy(left, facts) }
}

function raftRemedy(left: readonly Member[], { living, alreadyDown }: QuorumFacts): string {
  if (alreadyDown.length > 0)
    return `bring ${listed(alreadyDown)} back, or add a host with \`sudo constellation invite\``
  if (living.length < 3) return ADD_HOSTS
  return living.length - left.length > 1
    ? 'spread the voters over three zones: add a host elsewhere with `sudo constellation invite`'
    : 'let three hosts vote: lift cordons, check cluster.voters, or run `sudo constellation raft add NAME`'
}

/** Any one agent can go on with etcd. Its endpoints stand for its members, which the agent does not know. */
function etcdQuorum(left: readonly Member[], { endpoints }: EtcdStatus, hosts: EtcdHosts): Judgement {
  const places = endpoints.filter(({ problem }) => problem === null).map(({ url }) => hosts.get(url))
  const count = places.filter((names) =>
    names?.every((name) => left.some((each) => each.name === name)),
  ).length
  const unplaced = places.filter((names) => names === undefined).length
  const needed = majorityOf(endpoints.length)
  const text = `${count} of ${counted(endpoints.length, 'endpoint')} of etcd left`
  if (count >= needed) return { outcome: 'holds', text }
  const remedy = 'run etcd on three machines, and list the address of each in etcd.endpoints'
  return endpoints.length === 0 || count + unplaced >= needed
    ? {
        outcome: 'unknown',
        text: 'etcd.endpoints does not tell on which hosts the members of etcd run',
        remedy,
      }
    : { outcome: 'down', text: `${text}: ${EFFECT}`, remedy }
}
