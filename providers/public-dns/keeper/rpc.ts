import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { Mesh } from '../../../discovery/mesh/types.ts'
import { type PublicDns, REQUEST_MS_MAX } from './public-dns.ts'
import { type DnsRequest, DnsRequestError, type DnsResponse } from './requests.ts'

interface RpcCollaborators {
  readonly dns: Pick<PublicDns, 'answer' | 'writer'>
  readonly mesh: Pick<Mesh, 'request' | 'onRequest'>
  readonly membership: Pick<Membership, 'local' | 'members'>
}

const CHANNEL = 'public-dns'
/** Time for the way between two nodes. */
const WAY_MS = 3000
/** How long each request may take on the node that carries it out. */
const WORK_MS: Readonly<Record<DnsRequest['action'], number>> = {
  status: 0,
  export: 0,
  plan: REQUEST_MS_MAX,
  apply: REQUEST_MS_MAX,
  adopt: REQUEST_MS_MAX,
  check: REQUEST_MS_MAX,
  challenge: REQUEST_MS_MAX,
}

/** Takes the requests of operators to the node that can carry them out, so that any node may be asked. */
export class DnsRpc {
  readonly #with: RpcCollaborators

  constructor(collaborators: RpcCollaborators) {
    this.#with = collaborators
    collaborators.mesh.onRequest(CHANNEL, async (_from, payload) =>
      Buffer.from(JSON.stringify(await this.#serve(payload))),
    )
  }

  /**
   * @param node who is to answer. Default: the holder of the lease, and for `check` this node; if that one has no DNS
   *   settings, any that has
   * @param signal ends the wait for another node
   * @throws DnsRequestError
   */
  async ask(request: DnsRequest, node?: string, signal?: AbortSignal): Promise<DnsResponse> {
    const { dns, mesh, membership } = this.#with
    const { id, name } = this.#addressee(request, node)
    if (id === membership.local().id) return dns.answer(request)
    const timeoutMs = WORK_MS[request.action] + WAY_MS
    const bytes = await mesh
      .request(id, CHANNEL, Buffer.from(JSON.stringify(request)), { timeoutMs, ...(signal && { signal }) })
      .catch((error: Error) => {
        throw new DnsRequestError(
          'DNS_NO_ANSWER',
          `${name} did not answer (${error.message}); \`constellation dns plan\` shows what is left to do`,
        )
      })
    const answer = JSON.parse(Buffer.from(bytes).toString()) as
      | DnsResponse
      | Pick<DnsRequestError, 'code' | 'message'>
    if ('code' in answer) throw new DnsRequestError(answer.code, answer.message)
    return answer
  }

  #addressee({ action }: DnsRequest, node: string | undefined): Member {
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
      throw new DnsRequestError('DNS_NOT_FOUND', `no living node with DNS settings is called ${node}`)
    return found
  }

  async #serve(payload: Uint8Array): Promise<DnsResponse | Pick<DnsRequestError, 'code' | 'message'>> {
    const request = JSON.parse(Buffer.from(payload).toString()) as DnsRequest
    if (!Object.hasOwn(WORK_MS, request.action))
      return { code: 'DNS_REFUSED', message: 'the writer is too old for this; upgrade it' }
    try {
      return await this.#with.dns.answer(request)
    } catch (error) {
      if (error instanceof DnsRequestError) return { code: error.code, message: error.message }
      throw error
    }
  }
}
