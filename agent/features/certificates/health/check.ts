import { isIP } from 'node:net'
import { getCACertificates } from 'node:tls'
import { formatHostPort } from '../../../../discovery/host-port.ts'
import type { Member } from '../../../../discovery/membership/types.ts'
import { askEach } from '../../../../discovery/mesh/reports.ts'
import {
  type Handshake,
  type HandshakeProbe,
  handshaker,
} from '../../../../providers/certificates/health/handshake.ts'
import { isPassed } from '../../../../providers/certificates/health/routed-names.ts'
import {
  coverage,
  serverName,
  TARGETS_MAX,
  verdictOf,
} from '../../../../providers/certificates/health/targets.ts'
import type { OrderStatus } from '../../../../providers/certificates/ordering/status.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { compareText } from '../../../../runtime/text.ts'
import type { Host } from '../../../contract/host.ts'
import type { CertificatesOptions } from '../settings.ts'
import type { CertificateHealth } from './health.ts'
import { membersOf, stateOf } from './hosts.ts'
import type { CheckAnswer, CheckedHost, NameCheckResult } from './model.ts'
import { UNTRUSTED } from './shared.ts'

const entryPointModule = onFirstUse<
  typeof import('../../../../providers/certificates/health/entry-point.ts')
>(import.meta, '../../../../providers/certificates/health/entry-point.ts')

const REPORT = 'certificates-check'
/** Names in one question to a node. */
const BATCH = 200
const CONCURRENCY = 8
/** After this time a node begins no further handshake. It answers for the first names, and is asked again for the others. */
const BATCH_MS = 3000
const HANDSHAKE_MS = 4000
const ASK_MS = 15_000

const CHAIN_ERRORS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'an issuer has expired',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'it is self-signed',
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its issuer is neither sent nor trusted',
}

type Seen = Omit<NameCheckResult, 'node'>
const NOTHING = { fingerprint: null, issuer: null, notAfter: null }

/** Has every host shake hands with its Traefik now. It needs no leader. */
export class ClusterCheck {
  readonly #host: Host<CertificatesOptions>
  readonly #health: CertificateHealth
  #shaker: { readonly roots: string; readonly shake: HandshakeProbe } | null = null

  /** Also answers the other nodes. */
  constructor(host: Host<CertificatesOptions>, health: CertificateHealth) {
    this.#host = host
    this.#health = health
    host.reports.offer(REPORT, (question, _from, signal) => {
      const { names, roots } = Object(question)
      return this.#shake([names].flat().slice(0, BATCH).map(String), String(roots ?? ''), signal)
    })
  }

  /**
   * @param given host names and wildcards; none means all that have or want a certificate
   * @param roots PEM that is trusted beside the public roots and those of each host
   */
  async run(given: readonly string[], roots: string, signal: AbortSignal): Promise<CheckAnswer> {
    const [{ served, targets }, { orders }] = await Promise.all([
      this.#health.expected(),
      this.#health.needs(),
    ])
    const known = [...targets.map(({ name }) => name), ...orders.flatMap(({ names }) => names)]
    const all = given.length > 0 ? given : known.filter((name) => isIP(name) === 0).sort(compareText)
    const names = [...new Set(all)].slice(0, TARGETS_MAX)
    const members = membersOf(this.#host)
    const { answers } = await askEach(members.asked, members.asked.length, (member) =>
      this.#ask(member, names, roots, signal),
    )
    const covering = coverage(served.certificates)
    const uncovered =
      this.#host.options().email === null ? [] : given.filter((name) => covering(name).length === 0)
    return {
      hosts: members.all.map((member) => answers.get(member)?.host ?? stateOf(member, null)),
      names: names.map((name, i) => ({
        name,
        certificate: covering(name)[0]?.id ?? null,
        results: [...answers.values()].flatMap(({ results }) => results[i] ?? []),
      })),
      triable: triable(names, uncovered, orders),
    }
  }

  async #ask(member: Member, names: readonly string[], roots: string, signal: AbortSignal) {
    const results: NameCheckResult[] = []
    let host: CheckedHost
    do {
      const batch = names.slice(results.length, results.length + BATCH)
      const answer = await this.#host.reports.ask(
        member.id,
        REPORT,
        { names: batch, roots },
        { timeoutMs: ASK_MS, signal },
      )
      host = stateOf(member, answer)
      if (host.state !== 'seen') return { host, results: [] }
      const seen: unknown[] = Object(answer).results.slice(0, batch.length)
      if (seen.length === 0 && batch.length > 0) throw new Error('the answer has no result')
      results.push(...seen.map((each) => resultIn(member.name, each)))
    } while (results.length < names.length)
    return { host, results }
  }

  async #shake(names: readonly string[], roots: string, signal: AbortSignal): Promise<object> {
    const health = this.#health
    if (!health.hasTraefik) return { state: 'no-traefik', places: [] }
    const { served, routed, targets } = await health.expected()
    const shake = this.#shakeWith(roots)
    const places = health.places()
    const place = await entryPointModule().findEntryPoint(places, targets, { shake, signal })
    if (place === null) return { state: 'not-found', places: places.map(formatHostPort) }
    const covering = coverage(served.certificates)
    const endsAt = this.#host.clock.now() + BATCH_MS
    const { answers } = await askEach([...names.keys()], CONCURRENCY, async (i): Promise<Seen> => {
      if (this.#host.clock.now() > endsAt) throw new Error('it is left to the next question')
      const name = names[i] ?? ''
      if (routed.passed.has(name)) return { serves: 'passed', ...NOTHING, problem: null }
      const handshake = await shake(place, serverName(name), signal)
      const nowMs = this.#host.clock.wall()
      const serves = verdictOf(handshake, covering(name), nowMs)
      // A router that passes all other names through may or may not be on this entry point.
      if (serves !== 'cluster' && isPassed(routed, name))
        return { serves: 'passed', ...NOTHING, problem: null }
      const problem = problemOf(handshake, nowMs)
      if (handshake.kind !== 'shown') return { serves, ...NOTHING, problem }
      const { fingerprint, issuer, notAfter } = handshake
      return { serves, fingerprint, issuer, notAfter: new Date(notAfter).toISOString(), problem }
    })
    return { state: 'seen', places: [formatHostPort(place)], results: [...answers.values()] }
  }

  /** Reading the public roots costs more than a batch of handshakes. */
  #shakeWith(roots: string): HandshakeProbe {
    if (this.#shaker?.roots !== roots) {
      const all = [...getCACertificates('default'), ...getCACertificates('system'), ...(roots ? [roots] : [])]
      this.#shaker = { roots, shake: handshaker([...new Set(all)], HANDSHAKE_MS) }
    }
    return this.#shaker.shake
  }
}

/** Why a client would refuse what a server has shown; null if it would not. */
function problemOf(handshake: Handshake, nowMs: number): string | null {
  if (handshake.kind === 'failed') return `the handshake failed (${handshake.why})`
  if (handshake.kind === 'unknown-name') return 'Traefik refuses the name'
  const { fits, notBefore, notAfter, chainError } = handshake
  if (!fits) return 'it is for other names'
  if (nowMs > notAfter) return 'it has expired'
  if (nowMs < notBefore) return 'it is not valid yet'
  return chainError === null ? null : (CHAIN_ERRORS[chainError] ?? chainError)
}

function resultIn(node: string, seen: unknown): NameCheckResult {
  const { serves = 'failed', fingerprint, issuer, notAfter, problem = 'the handshake failed' } = Object(seen)
  const text = (value: unknown): string | null => (typeof value === 'string' ? value : null)
  return {
    node,
    serves: String(serves),
    fingerprint: text(fingerprint),
    issuer: text(issuer),
    notAfter: text(notAfter),
    problem: text(problem),
  }
}

/** The orders that stand for these names, failing ones first; then the names that have neither an order nor a certificate. */
function triable(
  names: readonly string[],
  uncovered: readonly string[],
  orders: readonly OrderStatus[],
): string[] {
  const asked = new Set(names)
  const own = orders
    .filter((order) => [order.id, ...order.names].some((name) => asked.has(name)))
    .toSorted((a, b) => Number(b.problem !== null) - Number(a.problem !== null))
  const ordered = new Set(own.flatMap((order) => [order.id, ...order.names]))
  return [...own.map(({ id }) => id), ...new Set(uncovered.filter((name) => !ordered.has(name)))]
}
