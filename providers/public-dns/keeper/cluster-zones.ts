import type { Leases } from '../../../consensus/client.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import { abortable } from '../../../runtime/wait.ts'
import type { PublicDns } from './public-dns.ts'
import { type ChallengeReport, type ChallengeRequest, DnsRequestError } from './requests.ts'
import type { DnsRpc } from './rpc.ts'

interface ClusterZonesCollaborators {
  readonly dns: Pick<PublicDns, 'writer' | 'statuses'>
  readonly rpc: Pick<DnsRpc, 'ask'>
  readonly leases: Pick<Leases, 'onChange'>
  readonly membership: Pick<Membership, 'members'>
  /** Monotonic milliseconds. */
  readonly now: () => number
}

/** Zones change only with a restart of the writer. */
const FRESH_MS = 10_000

/** The zones of the cluster for other features, on any node. The secrets stay with the holder of `dns_writer`, which does the work. */
export class ClusterZones {
  readonly #with: ClusterZonesCollaborators
  #known: readonly string[] | null = null
  #asked: { readonly at: number; readonly answer: Promise<readonly string[]> } | null = null

  constructor(collaborators: ClusterZonesCollaborators) {
    this.#with = collaborators
  }

  /**
   * The zones of this node and of the writer, sorted. It is cheap, and keeps the last answer while no writer gives one.
   * @throws DnsRequestError if a member has zones, and this node has never learnt which
   */
  async list(signal: AbortSignal): Promise<readonly string[]> {
    const { dns, membership, now } = this.#with
    const own = namesOf(dns.statuses())
    if (own.length === 0 && !membership.members().some(({ meta }) => meta.dns !== undefined)) return []
    if (this.#asked === null || now() - this.#asked.at >= FRESH_MS) {
      const answer = this.#askForZones()
      this.#asked = { at: now(), answer }
      answer.catch(() => {})
    }
    const theirs =
      this.#known ??
      (await abortable(this.#asked.answer, signal).catch((error) => {
        if (own.length === 0) throw error
        return []
      }))
    return [...new Set([...own, ...theirs])].sort()
  }

  /**
   * Has the writer add and remove TXT values. Answers a report for each of its zones.
   * @throws DnsRequestError, at once when the lease moves; `DNS_REFUSED` if the writer runs an older release
   */
  async changeChallenges(
    challenges: ChallengeRequest,
    signal: AbortSignal,
  ): Promise<readonly ChallengeReport[]> {
    const { dns, rpc, leases } = this.#with
    const { writer } = dns
    const moved = new AbortController()
    const unwatch = leases.onChange(() => {
      if (dns.writer !== writer)
        moved.abort(new DnsRequestError('DNS_NO_ANSWER', 'the lease dns_writer has moved'))
    })
    const either = AbortSignal.any([signal, moved.signal])
    try {
      const { zones } = await abortable(
        rpc.ask({ action: 'challenge', challenges }, undefined, either),
        either,
      )
      return zones as readonly ChallengeReport[]
    } catch (error) {
      if (!(error instanceof DnsRequestError) || error.code !== 'DNS_REFUSED') throw error
      const who = writer ?? 'the node with the DNS settings'
      throw new DnsRequestError('DNS_REFUSED', `${who} runs a release that writes no challenges; upgrade it`)
    } finally {
      unwatch()
    }
  }

  /** Every release answers `status`. */
  async #askForZones(): Promise<readonly string[]> {
    const { zones } = await this.#with.rpc.ask({ action: 'status' })
    if (zones.length === 0) throw new DnsRequestError('DNS_NO_ANSWER', 'no node with DNS settings is alive')
    this.#known = namesOf(zones)
    return this.#known
  }
}

/** A zone that several providers have is called PROVIDER/ZONE. */
function namesOf(zones: readonly { readonly zone: string }[]): readonly string[] {
  return zones.map(({ zone }) => zone.slice(zone.indexOf('/') + 1))
}
