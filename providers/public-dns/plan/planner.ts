import type { AddressSet, DnsChange, StandingRecord } from '../writer.ts'
import type { Problem, Wish } from './desired.ts'
import { ancestry } from './names.ts'

/** Whose a record is. `inherited`: ours, but its marker names the cluster from which this one was recovered. */
export type RecordOwnership = 'ours' | 'inherited' | 'foreign'

/** One change, and what people call it. */
export type Step = DnsChange & {
  readonly action: 'create' | 'update' | 'adopt' | 'delete'
  readonly name: string
  readonly type: AddressSet['type']
}

/** What separates a zone from the wishes of the cluster. */
export interface ZonePlan {
  /** They leave each name with an address. */
  readonly steps: readonly Step[]
  /** The deletions of our names that nobody asks for. The caller decides when they are due. */
  readonly leftovers: readonly Step[]
  readonly problems: readonly Problem[]
}

interface PlanInput {
  readonly zone: string
  /** With their sets as the writer has normalised them. */
  readonly wishes: readonly Wish[]
  readonly records: readonly StandingRecord[]
  readonly ownership: (record: StandingRecord) => RecordOwnership
  /** Names whose foreign addresses an operator gives to the cluster. */
  readonly adopt: ReadonlySet<string>
  /** Names at which a failed write may have taken the cluster's address from beside a foreign one. */
  readonly interrupted?: ReadonlySet<string>
}

const TYPES = ['A', 'AAAA'] as const

/** Compares the wishes with the zone. Pure. No step touches a foreign record, unless its name is to be adopted. */
export function planZone(input: PlanInput): ZonePlan {
  const standing = Map.groupBy(input.records, ({ name }) => name)
  const steps: Step[] = []
  const problems: Problem[] = []
  for (const wish of input.wishes) {
    const { name } = wish
    const obstacle = obstacleAt(name, input.zone, standing) ?? whyUnserved(wish)
    const planned =
      obstacle === null ? planName(wish, (standing.get(name) ?? []).filter(isAddress), input) : null
    steps.push(...(planned?.steps ?? []))
    const message = planned?.problem ?? obstacle
    if (message !== null) problems.push({ name, message })
  }
  const wished = new Set(input.wishes.map(({ name }) => name))
  const unwanted = [...standing.keys()].filter((name) => !wished.has(name)).sort()
  const leftovers = unwanted.flatMap((name) => {
    const own = standing.get(name)?.filter((record) => input.ownership(record) !== 'foreign') ?? []
    return TYPES.flatMap((type): Step[] => {
      const before = setOf(own, type)
      return before === null ? [] : [{ action: 'delete', name, type, before, after: null }]
    })
  })
  return { steps, leftovers, problems }
}

/** Whether a record is of a type that the cluster writes. */
export function isAddress({ type }: StandingRecord): boolean {
  return type === 'A' || type === 'AAAA'
}

/** Why an address at this name would be refused, or never be answered. */
function obstacleAt(
  name: string,
  zone: string,
  standing: ReadonlyMap<string, readonly StandingRecord[]>,
): string | null {
  const has = (at: string, wanted: string) => standing.get(at)?.some(({ type }) => type === wanted) === true
  if (has(name, 'CNAME')) return 'a CNAME has this name; delete it if the cluster is to have the name'
  const cut = ancestry(name).find((at) => (at !== zone && has(at, 'NS')) || (at !== name && has(at, 'DNAME')))
  return cut === undefined ? null : `the zone hands ${cut} on to another zone`
}

function whyUnserved({ sets, source }: Wish): string | null {
  if (sets.length > 0) return null
  const why = source.startsWith('service')
    ? `no node with a public address serves ${source}`
    : `${source === 'lb' ? 'lb_leader is free or its holder' : source} has no public address (node.public_ipv4)`
  return `${why}; the name stays as it is`
}

function planName(
  { name, sets }: Wish,
  records: readonly StandingRecord[],
  { ownership, adopt, interrupted }: PlanInput,
): { readonly steps: readonly Step[]; readonly problem: string | null } {
  // external-dns would take its records back in its next round.
  const isTaken = (record: StandingRecord) => adopt.has(name) && record.owner !== 'external-dns'
  const { own = [], foreign = [] } = Object.groupBy(records, (record) =>
    ownership(record) !== 'foreign' || isTaken(record) ? 'own' : 'foreign',
  )
  const problem = foreign.length === 0 ? null : conflict(name, foreign)
  const mayJoin = interrupted?.has(name) === true
  if (own.length === 0 && foreign.length > 0 && !mayJoin) return { steps: [], problem }
  // An address of the other family goes only once its successor stands, because the service may refuse the successor.
  const isServed = sets.some(({ type }) => setOf(records, type) !== null)
  const steps = TYPES.flatMap((type): Step[] => {
    const before = setOf(own, type)
    const others = setOf(foreign, type)
    const wanted = beside(sets.find((set) => set.type === type) ?? null, others)
    if (before === null)
      return wanted === null || (others !== null && !mayJoin)
        ? []
        : [{ action: 'create', name, type, before, after: wanted }]
    if (wanted === null && isServed) return [{ action: 'delete', name, type, before, after: null }]
    const after = wanted ?? before
    const mine = own.filter((record) => record.type === type)
    const isRight = (record: StandingRecord) =>
      ownership(record) === 'ours' &&
      record.ttlSeconds === after.ttlSeconds &&
      record.proxied === after.proxied
    if (mine.every(isRight) && before.values.join() === after.values.join()) return []
    const action = mine.some((record) => ownership(record) === 'foreign') ? 'adopt' : 'update'
    return [{ action, name, type, before, after }]
  })
  return { steps, problem }
}

/** Our part of a set that also has foreign values. A set has one TTL and one proxy, so other ones would change theirs. */
function beside(wanted: AddressSet | null, others: AddressSet | null): AddressSet | null {
  if (wanted === null || others === null) return wanted
  const values = wanted.values.filter((value) => !others.values.includes(value))
  return values.length === 0 ? null : { ...others, values }
}

function conflict(name: string, foreign: readonly StandingRecord[]): string {
  const values = foreign
    .map(({ type, value }) => `${type} ${value}`)
    .sort()
    .join(', ')
  const owner = foreign.find((record) => record.owner !== null)?.owner
  if (owner === 'external-dns') return `external-dns owns ${values}; remove the name there first`
  const who = owner === undefined ? 'somebody else' : `cluster ${owner}`
  const typed = name.startsWith('*') ? `'${name}'` : name
  return `${who} wrote ${values}; to replace that: constellation dns adopt ${typed}`
}

function setOf(records: readonly StandingRecord[], type: AddressSet['type']): AddressSet | null {
  const found = records.filter((record) => record.type === type)
  const [first] = found
  if (first === undefined) return null
  const values = [...new Set(found.map(({ value }) => value))].sort()
  return { name: first.name, type, values, ttlSeconds: first.ttlSeconds, proxied: first.proxied }
}
