import { whyApart } from '../replication/addresses.ts'
import { founding, halted, named, noteFormed, setIsMissing } from '../replication/founders.ts'
import type {
  ObservedCopy,
  ReplicationInput,
  ReplicationPlan,
  ReplicationProblem,
  ReplicationStep,
} from '../replication/types.ts'
import { COPIES_MAX } from '../wish.ts'

/** What one Redis and the Sentinel beside it say. Addresses are `HOST:PORT`, or "" for none. */
export interface RedisState {
  /** The master that it follows. */
  readonly follows: string
  /** It has the data of that master, and is connected to it. */
  readonly isLinked: boolean
  /** Why it must not be made to follow another; "" if it is fresh. */
  readonly used: string
  /** The address that it gives its master, and the one that its Sentinel gives the others. */
  readonly announces: string
  readonly sentinelAnnounces: string
  /** It needs a password, but has none for a master. */
  readonly lacksMasterLogin: boolean
  /** The master that its Sentinel knows under the name of the service, and the replicas of that. */
  readonly master: string
  readonly replicas: readonly string[]
  /** Its Sentinel does not reach that master, or fails it over. */
  readonly isUnsettled: boolean
  /** Its Sentinel does not know the service, but Sentinels watch this Redis. */
  readonly isWatchedByOthers: boolean
}

/** A change of one copy. */
export type RedisOrder =
  | { readonly action: 'announce'; readonly address: string; readonly sentinelAddress: string }
  | { readonly action: 'follow'; readonly master: string }
  | { readonly action: 'monitor'; readonly master: string; readonly quorum: number }

type RedisCopy = ObservedCopy<RedisState>

/**
 * The steps to one master that all copies follow and all their Sentinels watch. Pure. From the first `monitor` on, only the Sentinels
 * say who the master is, and nothing is done while they disagree.
 */
export function planRedis(seen: ReplicationInput<RedisState>): ReplicationPlan<RedisOrder> {
  // The others know a copy by what it announces, also if an operator has set that or its address has changed since.
  const copies = seen.copies.map((copy) => ({ ...copy, address: copy.state.announces || copy.address }))
  const input = { ...seen, copies }
  const { record } = input
  const watching = copies.filter(({ state }) => state.master !== '')
  if (watching.length > 0) return underSentinels(input, watching)
  if (input.unseen.length === 0 && copies.some(({ state }) => state.isWatchedByOthers)) {
    const text =
      'other Sentinels, or Sentinels with another name for it, watch it already; use constellation.role alone'
    return halted('a service that no other Sentinels watch', [{ copy: null, text }])
  }
  const followed = new Set(copies.map(({ state }) => state.follows).filter((address) => address !== ''))
  if (followed.size === 0) {
    const start = founding(input, ({ state }) => state.used || null, COPIES_MAX)
    if ('plan' in start) return start.plan
    const rest = around(input, start.first)
    return start.steps.length === 0
      ? rest
      : { ...rest, steps: [...start.steps, ...rest.steps], waiting: null }
  }
  // The forming is under way, or there is replication without Sentinels.
  if (input.unseen.length > 0) return halted(`${named(input.unseen)}, whose Sentinel may know more`)
  const master = copies.find(({ address, state }) => followed.has(address) && state.follows === '')
  if (master === undefined || followed.size > 1) {
    const text = `no Sentinel watches it, and its copies follow ${[...followed].join(' and ')}; make them follow one copy, at its address in the catalog`
    return halted('copies that follow one master', [{ copy: null, text }])
  }
  if (record?.stage === 'forming' && record.founders[0] !== master.key) return setIsMissing(input)
  const rest = around(input, master)
  return record === null
    ? { ...rest, steps: [...noteFormed(input, copies, ''), ...rest.steps], waiting: null }
    : rest
}

function underSentinels(
  input: ReplicationInput<RedisState>,
  watching: readonly RedisCopy[],
): ReplicationPlan<RedisOrder> {
  const noted = noteFormed(input, watching, '')
  if (noted.length > 0) return { steps: noted, waiting: null, problems: [] }
  const masters = [...new Set(watching.map(({ state }) => state.master))]
  if (masters.length > 1) return halted(`the Sentinels to agree on one of ${masters.join(' and ')}`)
  if (watching.some(({ state }) => state.isUnsettled))
    return halted('the Sentinels to have a master that answers')
  const master = input.copies.find(({ address, state }) => address === masters[0] && state.follows === '')
  return master === undefined
    ? halted(`the copy at ${masters[0]} to answer as master`)
    : around(input, master)
}

function around(
  { copies, wish }: ReplicationInput<RedisState>,
  master: RedisCopy,
): ReplicationPlan<RedisOrder> {
  const known = new Set(copies.flatMap(({ state }) => state.replicas))
  const inSet = copies.filter((copy) => copy === master || copy.state.follows === master.address)
  const problems: ReplicationProblem[] = []
  const fresh: RedisCopy[] = []
  for (const copy of copies.filter((each) => !inSet.includes(each))) {
    const isTaken = copy.state.isWatchedByOthers && !known.has(copy.address)
    const used = copy.state.used || (isTaken ? 'other Sentinels watch it' : '')
    // The Sentinels themselves bring back a former member.
    if (used !== '' && known.has(copy.address)) continue
    const text =
      used === ''
        ? whyApart(copy, [...inSet, ...fresh])
        : `${used}, so it is not made to follow ${master.key}; empty it and restart it, or run REPLICAOF yourself`
    if (text === null) fresh.push(copy)
    else problems.push({ copy: copy.key, text })
  }
  // A copy can claim to follow, so it too must have the password before its Sentinel is involved.
  const members = [...inSet, ...fresh].filter(({ hasLogin }) => hasLogin === master.hasLogin)
  const unwatched = members.filter(({ state }) => state.master === '')
  const quorum = Math.floor(wish.copies / 2) + 1
  const before = [
    ...members.flatMap(announce),
    ...fresh.map(
      ({ key }): ReplicationStep<RedisOrder> => ({
        words: `make ${key} follow ${master.address}`,
        copy: key,
        order: { action: 'follow', master: master.address },
      }),
    ),
  ]
  const monitors = unwatched.map(
    ({ key }): ReplicationStep<RedisOrder> => ({
      words: `make the Sentinel of ${key} watch ${master.address}, with a quorum of ${quorum}`,
      copy: key,
      order: { action: 'monitor', master: master.address, quorum },
    }),
  )
  // A Sentinel looks for replicas at once, and then only every ten seconds.
  const unlinked = members.filter((copy) => copy !== master && !copy.state.isLinked)
  const isEarly =
    before.length === 0 &&
    monitors.length > 0 &&
    unlinked.length > 0 &&
    unlinked.length === members.length - 1
  return {
    steps: [...before, ...monitors],
    waiting: isEarly ? `${named(unlinked)} to copy the data` : null,
    problems,
  }
}

/** Behind a published port or a tunnel, Redis and Sentinel would give others an address that leads nowhere. */
function announce({
  key,
  address,
  sentinelAddress,
  state,
}: RedisCopy): readonly ReplicationStep<RedisOrder>[] {
  if (state.announces !== '' && state.sentinelAnnounces !== '' && !state.lacksMasterLogin) return []
  const words = `make ${key} announce ${address}, and its Sentinel ${sentinelAddress}`
  return [{ words, copy: key, order: { action: 'announce', address, sentinelAddress } }]
}
