import { formatHostPort } from '../../../../discovery/host-port.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { nearness } from '../../../../providers/certificates/health/expiry.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { byName } from '../../../../runtime/text.ts'
import type { Host } from '../../../contract/host.ts'
import type { CertificateHealth } from './health.ts'
import type { CheckedHost, HealthAnswer } from './model.ts'

const REPORT = 'certificates-served'
const ASK_MS = 1500

/** What every agent with this feature announces in gossip. */
export const META = { certs: '1' }

export function isOldRelease({ meta }: Pick<Member, 'meta'>): boolean {
  return meta.certs === undefined
}

/** The members by name, and those of them that can be asked about certificates. */
export function membersOf({ membership }: Pick<Host, 'membership'>): { all: Member[]; asked: Member[] } {
  const members = membership.members().filter(({ status }) => status !== 'left')
  // A host that was replaced leaves a failed member with the name of a living one.
  const living = new Set(members.filter(({ status }) => status !== 'failed').map(({ name }) => name))
  const all = members.filter(({ name, status }) => status !== 'failed' || !living.has(name)).toSorted(byName)
  return { all, asked: all.filter((member) => member.status !== 'failed' && !isOldRelease(member)) }
}

/** A member's state from its answer, which may come from another release; without one, why there is none. */
export function stateOf(member: Member, answer: unknown): CheckedHost {
  const { state, places } = Object(answer)
  if (typeof state === 'string') return { node: member.name, state, places: textsIn(places) }
  const isOld = member.status === 'alive' && isOldRelease(member)
  return { node: member.name, state: isOld ? 'old-release' : 'silent', places: [] }
}

function textsIn(list: unknown): string[] {
  return Array.isArray(list) ? list.map(String) : []
}

/** Tells the other nodes what this one has seen its Traefik serve. The function that it answers asks them all, and causes no handshake. */
export function overviewOf(
  host: Pick<Host, 'reports' | 'membership' | 'clock'>,
  store: Pick<CertificateStore, 'certificates'>,
  health: CertificateHealth,
): (signal: AbortSignal) => Promise<HealthAnswer> {
  host.reports.offer(REPORT, () => {
    const { place, isLost } = health.watch
    const observations = health.watch.observations()
    const serves = observations.flatMap(({ target, handshake }) =>
      target.certificates.filter(
        ({ fingerprint }) => handshake.kind === 'shown' && handshake.fingerprint === fingerprint,
      ),
    )
    const lacks = observations.flatMap(({ target, verdict }) =>
      verdict === 'cluster' ? [] : target.certificates.slice(0, 1),
    )
    return {
      state: !health.hasTraefik ? 'no-traefik' : isLost ? 'not-found' : 'seen',
      places: (isLost ? health.places() : place === null ? [] : [place]).map(formatHostPort),
      serves: [...new Set(serves.map(({ id }) => id))],
      lacks: [...new Set(lacks.map(({ id }) => id))],
    }
  })
  return async (signal) => {
    const { all, asked } = membersOf(host)
    const [{ needed }, { answers }] = await Promise.all([
      health.needs(),
      host.reports.askAll(asked, {
        name: REPORT,
        question: () => null,
        read: Object,
        timeoutMs: ASK_MS,
        signal,
      }),
    ])
    const seen = [...answers].map(([{ name }, { serves, lacks }]) => ({
      name,
      serves: new Set(textsIn(serves)),
      lacks: new Set(textsIn(lacks)),
    }))
    const needs = new Map(needed.map((each) => [each.certificate.id, each]))
    return {
      hosts: all.map((member) => stateOf(member, answers.get(member))),
      certificates: [...store.certificates.values()].map((certificate) => {
        const { id, notAfter } = certificate
        return {
          id,
          end: needs.has(id) ? nearness(certificate, notAfter, host.clock.wall()) : null,
          isRenewed: needs.get(id)?.isRenewed ?? false,
          servedBy: seen.flatMap(({ name, serves, lacks }) => (serves.has(id) && !lacks.has(id) ? name : [])),
          notServedBy: seen.flatMap(({ name, lacks }) => (lacks.has(id) ? name : [])),
        }
      }),
    }
  }
}
