import type { Member, MemberMeta, Membership } from '../../discovery/membership/types.ts'
import type { NodeReports } from '../../discovery/mesh/reports.ts'
import { byName } from '../../runtime/text.ts'
import { DeliveryError } from './errors.ts'
import { RECEIVERS, type ReceiverName, type ReceiverOptions } from './options.ts'
import { ATTEMPT_MS, type Deliver, deliver } from './receivers/deliver.ts'

const REPORT = 'notify-send'

/** What a node gossips about its receivers: one bit for each. */
export function receiversMeta(receivers: readonly ReceiverOptions[]): MemberMeta {
  const bits = receivers.reduce((all, { name }) => all | (1 << RECEIVERS.indexOf(name)), 0)
  return bits === 0 ? {} : { notify: String(bits) }
}

/** The receivers that a member has. */
export function receiversOf({ meta }: Member): readonly ReceiverName[] {
  return RECEIVERS.filter((_, i) => Number(meta.notify) & (1 << i))
}

/** The living members with receivers, by name. */
export function senders(membership: Pick<Membership, 'members'>): readonly Member[] {
  return membership
    .members()
    .filter((member) => member.status === 'alive' && receiversOf(member).length > 0)
    .sort(byName)
}

/**
 * Delivers from this node, and asks another one if the notification surely did not leave: the uplink of the sender may be what broke.
 * The other node uses its own secrets. From now on this node does the same for others.
 */
export function deliverWithPeers(
  own: readonly ReceiverOptions[],
  {
    membership,
    reports,
  }: {
    readonly membership: Pick<Membership, 'members' | 'local'>
    readonly reports: Pick<NodeReports, 'ask' | 'offer'>
  },
): Deliver {
  reports.offer(REPORT, async (question, _, signal) => {
    const { name, message } = Object(question)
    const receiver = own.find((each) => each.name === name)
    if (receiver === undefined) return false
    const error = await deliver(receiver, message, signal)
    // An older node takes all but `true` for a failure.
    return error === null || { code: error.code, reason: error.message, reached: error.reached }
  })
  const turns = new Map<string, number>()
  return async (receiver, message, signal) => {
    const { name } = receiver
    const error = await deliver(receiver, message, signal)
    if (error?.code !== 'NTF_UNREACHABLE' && error?.code !== 'NTF_UNUSABLE') return error
    const others = senders(membership).filter(
      (member) => member.id !== membership.local().id && receiversOf(member).includes(name),
    )
    const turn = turns.get(name) ?? 0
    const other = others[turn % others.length]
    if (other === undefined) return error
    const answer = await reports
      .ask(other.id, REPORT, { name, message }, { timeoutMs: ATTEMPT_MS + 1000, signal })
      .catch(() => false)
    if (answer === true) return null
    const { code, reason, reached } = Object(answer)
    if ((code === 'NTF_DEFERRED' || code === 'NTF_REJECTED') && Array.isArray(reached))
      return new DeliveryError(code, String(reason), 0, reached.map(String))
    turns.set(name, turn + 1)
    return error
  }
}
