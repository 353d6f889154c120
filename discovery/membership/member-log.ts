import type { Logger } from 'pino'
import type { PeerId } from '../mesh/types.ts'
import type { MemberEvent } from './core/flap-damper.ts'
import type { SwimAction } from './core/types.ts'
import type { Member, NameRefusal } from './types.ts'

/** A member that came back this often within a minute gets a warning. */
const FLAPPING = 3

/** Logs what happens to the members. */
export class MemberLog {
  readonly #selfId: PeerId
  readonly #log: Logger
  #refusal: NameRefusal | null = null

  constructor(selfId: PeerId, log: Logger) {
    this.#selfId = selfId
    this.#log = log
  }

  /** The last reason why another member did not admit this node; null if none refused it. */
  get refusal(): NameRefusal | null {
    return this.#refusal
  }

  /** Logs every change of status at debug level. */
  changed(member: Member): void {
    this.#log.debug(fieldsOf(member), `member ${member.name} is ${member.status}`)
  }

  /** Logs a damped event: one line, however often the member came and went meanwhile. */
  event({ type, member, coalesced, flaps }: MemberEvent): void {
    const { name } = member
    const many = coalesced === 0 ? '' : `, after ${coalesced} changes that were not told`
    const fields = { ...fieldsOf(member), coalesced, flaps }
    const withEvent = { ...fields, event: type }
    if (type === 'failed') this.#log.warn(withEvent, `member ${name} failed${many}`)
    else if (type === 'left') this.#log.info(withEvent, `member ${name} left${many}`)
    else this.#log.info(withEvent, `member ${name} is alive${many}`)
    if (flaps >= FLAPPING) {
      this.#log.warn(fields, `member ${name} comes and goes: ${flaps} times within a minute`)
    }
  }

  /** Logs which of two nodes has to take another name. Both nodes log it, and so does everybody who sees both. */
  conflict(action: Extract<SwimAction, { type: 'conflict' }>): void {
    const { name, holder, newcomer, by } = action
    if (newcomer.id === this.#selfId) {
      const message =
        `this node is not admitted by ${by}: its name "${name}" belongs to ${holder.id} at ${holder.address}. ` +
        `Give this node (${newcomer.id} at ${newcomer.address}) another name with node.name or --node and start it again`
      this.#refusal = { name, holderAddress: holder.address, ownAddress: newcomer.address, message }
      this.#log.error(action, message)
      return
    }
    this.#log.error(
      action,
      `two nodes claim the name "${name}": ${holder.id} at ${holder.address} holds it, ` +
        `${newcomer.id} at ${newcomer.address} is not admitted and has to take another name (node.name, --node)`,
    )
  }

  full({ name, id }: Extract<SwimAction, { type: 'full' }>, membersMax: number): void {
    this.#log.error(
      { member: name, peer: id },
      `${name} is not admitted: this cluster has ${membersMax} members, which is the limit`,
    )
  }
}

function fieldsOf(member: Member) {
  return { member: member.name, peer: member.id, address: member.address }
}
