import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { Mesh } from '../../../discovery/mesh/types.ts'
import { ORDER_MS_MAX, type PublicDns } from './public-dns.ts'
import { DnsOrderError, type Order, type Report } from './requests.ts'

interface OrdersCollaborators {
  readonly dns: Pick<PublicDns, 'answer' | 'writer'>
  readonly mesh: Pick<Mesh, 'request' | 'onRequest'>
  readonly membership: Pick<Membership, 'local' | 'members'>
}

const CHANNEL = 'public-dns'
/** Time for the way between two nodes. */
const WAY_MS = 3000
/** How long each order may take on the node that carries it out. */
const WORK_MS: Readonly<Record<Order['action'], number>> = {
  status: 0,
  export: 0,
  plan: ORDER_MS_MAX,
  apply: ORDER_MS_MAX,
  adopt: ORDER_MS_MAX,
  check: ORDER_MS_MAX,
}

/** Takes the orders of operators to the node that can carry them out, so that any node may be asked. */
export class DnsOrders {
  readonly #with: OrdersCollaborators

  constructor(collaborators: OrdersCollaborators) {
    this.#with = collaborators
    collaborators.mesh.onRequest(CHANNEL, async (_from, payload) =>
      Buffer.from(JSON.stringify(await this.#serve(payload))),
    )
  }

  /**
   * @param node who is to answer. Default: the holder of the lease, and for `check` this node; if that one has no DNS
   *   settings, any that has
   * @throws DnsOrderError
   */
  async ask(order: Order, node?: string): Promise<Report> {
    const { dns, mesh, membership } = this.#with
    const { id, name } = this.#addressee(order, node)
    if (id === membership.local().id) return dns.answer(order)
    const timeoutMs = WORK_MS[order.action] + WAY_MS
    const bytes = await mesh
      .request(id, CHANNEL, Buffer.from(JSON.stringify(order)), { timeoutMs })
      .catch((error: Error) => {
        throw new DnsOrderError(
          'DNS_NO_ANSWER',
          `${name} did not answer (${error.message}); \`constellation dns plan\` shows what is left to do`,
        )
      })
    const answer = JSON.parse(Buffer.from(bytes).toString()) as
      | Report
      | Pick<DnsOrderError, 'code' | 'message'>
    if ('code' in answer) throw new DnsOrderError(answer.code, answer.message)
    return answer
  }

  #addressee({ action }: Order, node: string | undefined): Member {
    const { dns, membership } = this.#with
    const own = membership.local()
    const able = [own, ...membership.members()].filter(
      ({ status, meta }) => (status === 'alive' || status === 'suspect') && meta.dns !== undefined,
    )
    const called = (wanted: string | null) => able.find(({ name }) => name === wanted)
    if (node === undefined)
      return called(action === 'check' ? own.name : null) ?? called(dns.writer) ?? able[0] ?? own
    const found = called(node)
    if (found === undefined)
      throw new DnsOrderError('DNS_NOT_FOUND', `no living node with DNS settings is called ${node}`)
    return found
  }

  async #serve(payload: Uint8Array): Promise<Report | Pick<DnsOrderError, 'code' | 'message'>> {
    const order = JSON.parse(Buffer.from(payload).toString()) as Order
    if (!Object.hasOwn(WORK_MS, order.action))
      return { code: 'DNS_REFUSED', message: 'the writer is too old for this; upgrade it' }
    try {
      return await this.#with.dns.answer(order)
    } catch (error) {
      if (error instanceof DnsOrderError) return { code: error.code, message: error.message }
      throw error
    }
  }
}
