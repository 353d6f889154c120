import { abridged } from '../../../runtime/text.ts'
import { whyApart } from './addresses.ts'
import type {
  ObservedCopy,
  ReplicationInput,
  ReplicationPlan,
  ReplicationProblem,
  ReplicationStep,
  SetRecord,
} from './types.ts'

/** A plan without steps. */
export function halted(
  waiting: string,
  problems: readonly ReplicationProblem[] = [],
): ReplicationPlan<never> {
  return { steps: [], waiting, problems }
}

/** Lists the keys of copies for a message, abridged if there are many. */
export function named(copies: readonly { readonly key: string }[]): string {
  return abridged(
    copies.map(({ key }) => key),
    5,
  )
}

/** Returns the step that records the set as formed, or no step if the record already says so. */
export function noteFormed(
  input: ReplicationInput<unknown>,
  members: readonly ObservedCopy<unknown>[],
  id: string,
): readonly ReplicationStep<never>[] {
  if (input.record?.stage === 'formed') return []
  const founders = input.record?.founders ?? members.map(({ key }) => key)
  const record: SetRecord = { database: input.wish.database, stage: 'formed', founders, id }
  return [{ words: 'record that the set exists', record }]
}

/** The plan of a service whose set was formed, and shows on no copy that answers. */
export function setIsMissing({ service, record, unseen }: ReplicationInput<unknown>): ReplicationPlan<never> {
  const founders = abridged(record?.founders ?? [], 5)
  const text = `its set began on ${founders}, and no copy that answers shows it. Start a member or restore its data; if it is lost for good, run: constellation roles ${service} --forget`
  return halted('a member of the set', unseen.length > 0 ? [] : [{ copy: null, text }])
}

/** The copies that a set begins with, and the step that records them; else the plan that says why none is formed now. */
export type FoundingDecision<State> =
  | {
      readonly first: ObservedCopy<State>
      readonly founders: readonly ObservedCopy<State>[]
      readonly steps: readonly ReplicationStep<never>[]
    }
  | { readonly plan: ReplicationPlan<never> }

/**
 * Decides whether a set may be formed, for a service of which no copy shows one. Every copy has to answer, because one that is away
 * may be a member. One copy may have data, and the set is made on that one. Once begun, it is only ever made on the same copy.
 * @param whyUsed why a copy must not follow another; null if it is fresh
 */
export function founding<State>(
  input: ReplicationInput<State>,
  whyUsed: (copy: ObservedCopy<State>) => string | null,
  foundersMax: number,
): FoundingDecision<State> {
  const { service, wish, record, copies, unseen } = input
  if (record?.stage === 'formed') return { plan: setIsMissing(input) }
  if (unseen.length > 0) return { plan: halted(`${named(unseen)}, which may belong to a set already`) }
  const used = copies.filter((copy) => whyUsed(copy) !== null)
  const first =
    record === null ? (used[0] ?? copies[0]) : copies.find(({ key }) => key === record.founders[0])
  const gone = record?.founders.filter((key) => !copies.some((copy) => copy.key === key)) ?? []
  if (gone.length > 0) {
    const text = `the forming began with ${abridged(gone, 5)}. Start that again; if it is gone for good, run: constellation roles ${service} --forget`
    return { plan: halted('the copies that the forming began with', [{ copy: null, text }]) }
  }
  const problems = copies.flatMap((copy, at): ReplicationProblem[] => {
    const text =
      copy !== first && used.includes(copy)
        ? `${whyUsed(copy)}, and the set would be made on ${first?.key}; empty or remove the copy that you do not need`
        : whyApart(copy, copies.slice(0, at))
    return text === null ? [] : [{ copy: copy.key, text }]
  })
  if (problems.length > 0) return { plan: halted('copies that fit together', problems) }
  if (first === undefined || (record === null && copies.length < wish.copies))
    return { plan: halted(`${wish.copies} copies, of which ${copies.length} are there`) }
  const others = copies.filter((copy) => copy !== first && record?.founders.includes(copy.key) !== false)
  const founders = [first, ...others].slice(0, foundersMax)
  if (record !== null) return { first, founders, steps: [] }
  const begun: SetRecord = {
    database: wish.database,
    stage: 'forming',
    founders: founders.map(({ key }) => key),
    id: '',
  }
  return { first, founders, steps: [{ words: `record that the set is made on ${first.key}`, record: begun }] }
}
