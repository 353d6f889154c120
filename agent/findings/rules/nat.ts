import { listed } from '../../../runtime/words.ts'
import { type Finding, finding } from '../finding.ts'

/** A member as one node sees it. */
export interface NatMember {
  readonly name: string
  readonly status: 'alive' | 'suspect' | 'failed' | 'left'
  readonly behindNat: boolean
  /** The node wants a connection to it and has none. */
  readonly isMissed: boolean
}

/** The members that a node behind NAT cannot dial, and to which nobody relays. */
export function natFindings(
  self: Pick<NatMember, 'name' | 'behindNat'>,
  others: readonly NatMember[],
): readonly Finding[] {
  if (!self.behindNat) return []
  const node = self.name
  const dialable = others.filter(({ behindNat }) => !behindNat)
  const hasRelay = dialable.some(({ status }) => status === 'alive' || status === 'suspect')
  // Without a relay, a host behind another router looks dead whether it is or not.
  const cutOff = others.filter(
    ({ status, behindNat, isMissed }) =>
      isMissed && (status === 'alive' || (status === 'failed' && behindNat && !hasRelay)),
  )
  if (cutOff.length === 0) return []
  const affects = cutOff.map(({ name }) => name)
  const seen = `${node} is behind NAT and has no way to ${listed(affects)}`
  if (hasRelay) return [finding('no-relay', { node, affects, seen: `${seen}: no member relays` })]
  const start =
    dialable.length === 0
      ? 'Add a host that all can dial'
      : `Start ${listed(dialable.map(({ name }) => name))}`
  const remedy = `${start}. With a second host that all can dial, the cluster bears the loss of one.`
  return [
    finding('no-relay', { node, affects, seen: `${seen}: no member that could relay is alive`, remedy }),
  ]
}
