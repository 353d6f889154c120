import { isBehindNat } from '../../../discovery/membership/nat.ts'
import type { Member, Membership } from '../../../discovery/membership/types.ts'
import type { MeshProbeResult, MeshProbeTarget } from '../../../discovery/mesh/guests/probe.ts'
import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { Dial, DialResult, DialTarget } from '../rules/reach.ts'
import { ownAddresses } from './addresses.ts'

const REPORT = 'dial'
/** Each dial costs a handshake and 128 KiB, so a large cluster is sampled. */
export const TARGETS_MAX = 16
const WITNESSES_MAX = 2
const ASK_MS = 5000

interface DialCollaborators {
  readonly membership: Pick<Membership, 'members' | 'get' | 'local' | 'seeds'>
  readonly mesh: { probe(target: MeshProbeTarget): Promise<MeshProbeResult> }
  readonly reports: Pick<NodeReports, 'ask' | 'offer'>
}

/** The result of a probe that this host has made. */
export function dialOf(from: string, to: string, { outcome, seenAs, clusterName }: MeshProbeResult): Dial {
  return { from, to, outcome, seenAs, clusterName, via: ownAddresses().get(seenAs ?? '') }
}

/** Finds out who can dial whom. An open connection does not show that, because either end may have made it. */
export class Dials {
  readonly #with: DialCollaborators

  constructor(collaborators: DialCollaborators) {
    this.#with = collaborators
    const { membership, mesh, reports } = collaborators
    // The question names a member, never an address: nobody can have this node dial a place of their choice.
    reports.offer(REPORT, async (id) => {
      const member = typeof id === 'string' ? membership.get(id) : undefined
      return (
        member &&
        dialOf(
          membership.local().name,
          member.name,
          await mesh.probe({ address: member.address, peer: member.id }),
        )
      )
    })
  }

  /** Dials the others and has some dial back. With `withSeeds`, also the addresses of `cluster.join` that have no member. */
  async gather(withSeeds: boolean): Promise<Pick<DialResult, 'targets' | 'dials'>> {
    const { membership, mesh } = this.#with
    const self = membership.local()
    const others = membership.members().filter(({ name, status }) => name !== self.name && status !== 'left')
    // Silent members come first, then those whose names follow ours, so that each node samples other ones.
    const rank = ({ name, status }: Member) => (status !== 'alive' ? 0 : name > self.name ? 1 : 2)
    const chosen = others
      .filter((member) => !isBehindNat(member))
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, TARGETS_MAX)
    const witnessesOf = (target: Member) =>
      others.filter((each) => each.status === 'alive' && each !== target).slice(0, WITNESSES_MAX)
    const seeds = (withSeeds ? membership.seeds() : [])
      .filter(({ id, address }) => id === null && !others.some((member) => member.address === address))
      .slice(0, TARGETS_MAX)
      .map(({ address }): DialTarget => ({ name: address, address, status: 'seed' }))
    const dialMember = async (target: Member): Promise<readonly Dial[]> => {
      const own = await this.#dial(self, target)
      if (own.every(({ outcome }) => outcome === 'ok' || outcome === 'older_release')) return own
      const isAsked = target.status === 'failed' || witnessesOf(self).includes(target)
      const opinions = [
        ...witnessesOf(target).map((each) => this.#dial(each, target)),
        isAsked ? [] : this.#dial(target, self),
      ]
      return [own, ...(await Promise.all(opinions))].flat()
    }
    const dials = await Promise.all([
      ...chosen.map(dialMember),
      ...witnessesOf(self).map((each) => this.#dial(each, self)),
      ...seeds.map(async ({ address }) => dialOf(self.name, address, await mesh.probe({ address }))),
    ])
    return { targets: [self, ...chosen, ...seeds], dials: dials.flat() }
  }

  /** Nothing if `from` does not answer, or if `to` says itself that it cannot be dialled. */
  async #dial(from: Member, to: Member): Promise<readonly Dial[]> {
    if (isBehindNat(to)) return []
    const answer = await this.#with.reports
      .ask(from.id, REPORT, to.id, { timeoutMs: ASK_MS })
      .catch(() => null)
    return typeof Object(answer).outcome === 'string'
      ? [{ ...(answer as Dial), from: from.name, to: to.name }]
      : []
  }
}
