import { abridged } from '../../../runtime/text.ts'
import { isLocal, whyApart } from '../replication/addresses.ts'
import { founding, halted, named, noteFormed } from '../replication/founders.ts'
import { movedText } from '../replication/moved.ts'
import type {
  ObservedCopy,
  ReplicationInput,
  ReplicationPlan,
  ReplicationProblem,
  ReplicationStep,
} from '../replication/types.ts'
import { COPIES_MAX } from '../wish.ts'

/** MongoDB's limit. */
export const VOTERS_MAX = 7
/** A member that has lost its data gets the configuration with the next heartbeats, which come every two seconds. */
const HEARTBEATS_S = 6

/** A member in the configuration of a set. `isJoining`: an agent has added it, and it has not got its vote yet. */
interface Member {
  readonly host: string
  readonly votes: number
  readonly isJoining: boolean
}

/** What one mongod says. */
export interface MongoState {
  /** `standalone`: it runs without `--replSet`. `new`: it has no configuration. `removed`: it is not in the one that it has. */
  readonly kind: 'standalone' | 'new' | 'removed' | 'primary' | 'secondary' | 'syncing'
  readonly setName: string
  /** "" without a configuration. */
  readonly setId: string
  readonly version: number
  readonly members: readonly Member[]
  /** Its name among the members. */
  readonly me: string
  /** A majority has the configuration, so that it may change again. */
  readonly isCommitted: boolean
  /** Collections of users; -1 if it does not tell. */
  readonly collections: number
  readonly uptimeS: number
}

/** A change of a set. `version` is that of the configuration which the plan has seen. */
export type MongoOrder =
  | { readonly action: 'initiate'; readonly hosts: readonly string[] }
  | {
      readonly action: 'add' | 'vote'
      readonly host: string
      readonly setId: string
      readonly version: number
    }

type MongoCopy = ObservedCopy<MongoState>

/** The steps to one replica set of all copies. Pure. It never removes a member, forces a configuration, or elects. */
export function planMongo(input: ReplicationInput<MongoState>): ReplicationPlan<MongoOrder> {
  const configured = input.copies.filter(({ state }) => state.setId !== '')
  const ids = new Set(configured.map(({ state }) => state.setId))
  const [found] = ids
  if (found === undefined) return form(input)
  const id = input.record?.id || found
  if (!ids.has(id) || (ids.size > 1 && !input.record?.id)) {
    const text = `${named(configured)} do not belong to the one set of the service. Keep the copies of one set, then run: constellation roles ${input.service} --forget`
    return halted('the copies of one set', [{ copy: null, text }])
  }
  const members = configured.filter(({ state }) => state.setId === id && state.kind !== 'removed')
  const noted = noteFormed(input, members, id)
  const primaries = members.filter(({ state }) => state.kind === 'primary')
  const [primary] = primaries
  const outside = input.copies.filter((copy) => !members.includes(copy))
  const problems = outside.flatMap((copy): ReplicationProblem[] => {
    const moved = whyMoved(copy, input)
    if (moved !== null) return [{ copy: copy.key, text: moved, hasMoved: true }]
    const text = whyNotAdded(copy, members)
    return text === null ? [] : [{ copy: copy.key, text }]
  })
  if (noted.length > 0) return { steps: noted, waiting: null, problems }
  if (primary === undefined || primaries.length > 1) return halted('the set to elect a primary', problems)
  const fit = outside.filter(({ key }) => !problems.some(({ copy }) => copy === key))
  return { ...grow(primary, members, fit), problems }
}

function form(input: ReplicationInput<MongoState>): ReplicationPlan<MongoOrder> {
  const [some] = input.copies
  const problems = input.copies.flatMap((copy): ReplicationProblem[] => {
    const text = whyUnfit(copy, some?.state.setName ?? '', some?.address ?? '')
    return text === null ? [] : [{ copy: copy.key, text }]
  })
  if (problems.length > 0) return halted('copies that fit together', problems)
  const start = founding(input, whyUsed, VOTERS_MAX)
  if ('plan' in start) return start.plan
  const hosts = start.founders.map(({ address }) => address)
  const words = `initiate the replica set "${start.first.state.setName}" on ${start.first.key} with ${hosts.join(', ')}`
  const initiate = { words, copy: start.first.key, order: { action: 'initiate', hosts } } as const
  return { steps: [...start.steps, initiate], waiting: null, problems: [] }
}

/** A newcomer joins without a vote, so that it costs no majority while it copies the data. */
function grow(
  primary: MongoCopy,
  members: readonly MongoCopy[],
  fresh: readonly MongoCopy[],
): Omit<ReplicationPlan<MongoOrder>, 'problems'> {
  const { setId, version, members: listed, isCommitted } = primary.state
  const step = (action: 'add' | 'vote', host: string, words: string): ReplicationStep<MongoOrder> => ({
    words,
    copy: primary.key,
    order: { action, host, setId, version },
  })
  const copyAt = (host: string): MongoCopy | undefined => members.find(({ state }) => state.me === host)
  const freeVotes = Math.max(0, VOTERS_MAX - listed.filter(({ votes }) => votes > 0).length)
  const joining = freeVotes === 0 ? [] : listed.filter(({ isJoining, votes }) => isJoining && votes === 0)
  const votes = joining
    .filter(({ host }) => copyAt(host)?.state.kind === 'secondary')
    .slice(0, freeVotes)
    .map(({ host }) => step('vote', host, `give ${host} a vote`))
  const newcomers = fresh.filter(({ address }) => !listed.some(({ host }) => host === address))
  const adds = newcomers.map(({ key, address }) =>
    step('add', address, `add ${key} as ${address}, without a vote`),
  )
  const steps = [...votes, ...adds]
  if (steps.length === 0)
    return { steps, waiting: joining[0] === undefined ? null : `${joining[0].host} to copy the data` }
  if (!isCommitted) return { steps, waiting: 'a majority to have the last change' }
  // It may be a member under another name, and would then be in the set twice.
  const young = newcomers.filter(({ state }) => state.uptimeS < HEARTBEATS_S)
  const mayBeListed = young.length > 0 && listed.some(({ host }) => copyAt(host) === undefined)
  return { steps, waiting: mayBeListed ? `the first heartbeats to ${named(young)}` : null }
}

/** A mongod that starts at another address does not know which member it was. It is one of those that no copy accounts for. */
function whyMoved(
  { state, address }: MongoCopy,
  { copies, unseen }: ReplicationInput<MongoState>,
): string | null {
  const hosts = state.members.map(({ host }) => host)
  if (state.kind !== 'removed' || hosts.includes(address)) return null
  const left = hosts.filter((host) => !copies.some((copy) => host === (copy.state.me || copy.address)))
  if (left.length <= unseen.length) return null
  return movedText(`${left.length > 1 ? 'one of ' : ''}${abridged(left, 5)}`, `it is at ${address} now`)
}

function whyNotAdded(copy: MongoCopy, members: readonly MongoCopy[]): string | null {
  const [member] = members
  if (copy.state.kind === 'removed')
    return 'it was removed from its set, or its address has changed; correct the members with rs.reconfig(), or empty it'
  if (member === undefined) return null
  if (copy.state.setId !== '')
    return 'it belongs to another replica set; empty it, or give it another service name'
  if (member.state.members.some(({ host }) => host === copy.address)) return null
  if (member.state.members.length >= COPIES_MAX)
    return `the set has ${COPIES_MAX} members, and MongoDB allows no more`
  const used = whyUsed(copy)
  return (
    whyUnfit(copy, member.state.setName, member.state.me) ??
    (used === null
      ? whyApart(copy, members)
      : `${used}, which joining would delete; empty it, or add it yourself with rs.add()`)
  )
}

function whyUnfit({ state, address }: MongoCopy, setName: string, otherAddress: string): string | null {
  if (state.kind === 'standalone') return 'it runs without --replSet; start mongod with it'
  if (setName !== '' && state.setName !== setName)
    return `it runs with --replSet "${state.setName}", and others with "${setName}"; use one name`
  if (isLocal(address) === isLocal(otherAddress)) return null
  return `MongoDB allows no set with both ${address} and ${otherAddress}; publish the port of every copy, or run "sudo constellation setup --bridge" on each host`
}

function whyUsed({ state: { collections } }: MongoCopy): string | null {
  if (collections < 0) return 'it may have data (this version of MongoDB does not tell)'
  return collections === 0 ? null : 'it has data'
}
