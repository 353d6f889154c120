import { STEP_OBJECTS, type Steps, visiting } from '../../../runtime/steps.ts'
import { compareText } from '../../../runtime/text.ts'
import type { Contribution } from '../instance/contribution.ts'
import type { ContributionChanges } from '../view/changes.ts'
import { Multimap } from './multimap.ts'
import { isLendable, type Ties, tiesOf, wordingOf } from './ties.ts'

/** Instances that are rendered together, in the order of the catalog. All copies of a service are in one group. */
export type ContributionGroup = readonly Contribution[]

/** The groups that a change has ended, and those that replace them. */
export interface Regrouping {
  readonly ended: ReadonlySet<ContributionGroup>
  readonly begun: readonly ContributionGroup[]
}

interface Member extends Ties {
  readonly contribution: Contribution
  group: ContributionGroup | null
}

const STEP_MEMBERS = 32

/** Divides the instances into groups that cannot affect each other: the connected components of their {@link Ties}. */
export class Groups {
  /** By identity. */
  readonly #members = new Map<string, Member>()
  readonly #having = new Multimap<Member>()
  readonly #needing = new Multimap<Member>()
  /** For the key of each lendable object, how many instances have each {@link wordingOf}. */
  readonly #wordings = new Map<string, Map<string | null, number>>()

  /** Whether any instance declares this lendable object. */
  declares(key: string): boolean {
    return this.#wordings.has(key)
  }

  *take(changes: ContributionChanges): Steps<Regrouping> {
    const ended = new Set<ContributionGroup>()
    const seeds = new Set<Member>()
    const boundBefore = new Map<string, boolean>()
    const replace = ([id, contribution]: readonly [string, Contribution | undefined]): void => {
      const old = this.#members.get(id)
      if (old?.contribution === contribution) return
      if (old !== undefined) {
        this.#members.delete(id)
        this.#count(old, -1, boundBefore)
        if (old.group !== null) ended.add(old.group)
      }
      if (contribution === undefined) return
      const member = { ...tiesOf(contribution), contribution, group: null }
      this.#members.set(id, member)
      this.#count(member, 1, boundBefore)
      seeds.add(member)
    }
    yield* visiting(changes, replace, STEP_MEMBERS)
    // What a member held together may fall apart. Every service of its group is looked at again.
    for (const group of ended) {
      yield* visiting(group, ({ instance }) => {
        for (const member of this.#having.get(`service ${instance.service.name}`)) seeds.add(member)
      })
    }
    for (const [key, wasBound] of boundBefore)
      if (wasBound !== this.#binds(key)) yield* visiting(this.#having.get(key), (member) => seeds.add(member))
    const begun: ContributionGroup[] = []
    const placed = new Set<Member>()
    for (const seed of seeds) {
      if (placed.has(seed)) continue
      const members = [...(yield* this.#around(seed))]
      const group = members.map(({ contribution }) => contribution).sort(inCatalogOrder)
      for (const member of members) {
        if (member.group !== null) ended.add(member.group)
        member.group = group
        placed.add(member)
      }
      if (begun.push(group) % STEP_MEMBERS === 0) yield
    }
    return { ended, begun }
  }

  #count(member: Member, by: 1 | -1, boundBefore: Map<string, boolean>): void {
    const verb = by === 1 ? 'add' : 'delete'
    for (const tie of member.has) this.#having[verb](tie, member)
    for (const tie of member.needs) this.#needing[verb](tie, member)
    for (const object of member.contribution.declared) {
      if (!isLendable(object.kind)) continue
      boundBefore.getOrInsert(object.key, this.#binds(object.key))
      const counts = this.#wordings.getOrInsert(object.key, new Map())
      const wording = wordingOf(object)
      const count = (counts.get(wording) ?? 0) + by
      if (count > 0) counts.set(wording, count)
      else counts.delete(wording)
      if (counts.size === 0) this.#wordings.delete(object.key)
    }
  }

  /** False for a tie that nobody has, and for a lendable object about which all agree. */
  #binds(tie: string): boolean {
    const wordings = this.#wordings.get(tie)
    return wordings === undefined ? this.#having.has(tie) : wordings.size > 1 || wordings.has(null)
  }

  *#around(seed: Member): Steps<ReadonlySet<Member>> {
    const found = new Set([seed])
    const followed = new Set<string>()
    let count = 0
    for (const { has, needs } of found) {
      for (const tie of [...has, ...needs]) {
        if (followed.has(tie) || !this.#binds(tie)) continue
        followed.add(tie)
        for (const other of this.#having.get(tie)) found.add(other)
        for (const other of this.#needing.get(tie)) found.add(other)
      }
      if (++count % STEP_OBJECTS === 0) yield
    }
    return found
  }
}

/** Stand-ins come last. */
function inCatalogOrder(one: Contribution, other: Contribution): number {
  const [a, b] = [one.instance, other.instance]
  return (
    Number(one.gone === true) - Number(other.gone === true) ||
    compareText(a.service.name, b.service.name) ||
    compareText(a.node.record.name, b.node.record.name) ||
    compareText(a.service.id, b.service.id)
  )
}
