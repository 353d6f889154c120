import type { HealthAnswer } from '../../../features/certificates/health/model.ts'
import { clock, joined, listed, type StatusLabel, worstFirst } from './words.ts'

interface Certificate {
  readonly id: string
  readonly names: readonly string[]
  readonly state: string
  readonly issuer: string
  readonly notBefore: string
  readonly notAfter: string
  readonly directory: string | null
}

interface Order {
  readonly id: string
  readonly wantedBy: readonly string[]
  readonly coveredBy: readonly string[]
  readonly state: string
  readonly renewAt: string | null
  readonly nextAttemptAt: string | null
  readonly problem: { readonly message: string } | null
}

/** What the web UI reads of /api/v1/certificates. */
export interface CertificateListView {
  readonly node: string
  readonly isOrdering: boolean
  readonly certificates: readonly Certificate[]
  readonly locked: readonly string[]
  readonly orders: readonly Order[]
}

type Health = HealthAnswer['certificates'][number]

/** A certificate, or an order that has none yet. */
export interface CertificateRow extends StatusLabel {
  readonly name: string
  /** Its other names. */
  readonly also: readonly string[]
  /** What comes next, or what is wrong. */
  readonly next: string
  /** Issuer and lifetime. */
  readonly about: string
  readonly hosts: string
  /** The name to renew it by; null if the cluster would not. */
  readonly renewal: string | null
  readonly isMissing: boolean
}

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const

/** All rows, failures first. Without `health` they lack the hosts. */
export function certificateRows(
  { certificates, orders, locked, node }: CertificateListView,
  health: HealthAnswer | undefined,
  nowMs: number,
): readonly CertificateRow[] {
  const known = new Map(health?.certificates.map((each) => [each.id, each]))
  const ids = new Set([...certificates.map(({ id }) => id), ...locked])
  const pairs = orders.flatMap((order) =>
    [...new Set([order.id, ...order.coveredBy])].map((id) => ({ id, order })),
  )
  const ordersOf = Map.groupBy(pairs, ({ id }) => id)
  const empty = { also: [], about: '', hosts: '', renewal: null, isMissing: false }
  return [
    ...certificates.map((each) => {
      const own = ordersOf.get(each.id)?.map(({ order }) => order) ?? []
      return rowOf(each, own.find(({ problem }) => problem !== null) ?? own[0], known.get(each.id), nowMs)
    }),
    ...orders
      .filter(({ id, renewAt }) => !ids.has(id) && renewAt === null)
      .map(
        (order): CertificateRow => ({
          ...empty,
          name: order.id,
          tone: order.problem === null ? 'warn' : 'bad',
          word: order.problem === null ? order.state : 'missing',
          next: nextOf(order, nowMs),
          about: `wanted by ${listed(order.wantedBy)}`,
          renewal: order.state === 'failing' ? order.id : null,
          isMissing: true,
        }),
      ),
    ...locked.map(
      (name): CertificateRow => ({
        ...empty,
        name,
        tone: 'bad',
        word: 'locked',
        next: `No cluster key of ${node} opens it.`,
      }),
    ),
  ].sort(worstFirst)
}

function rowOf(
  certificate: Certificate,
  order: Order | undefined,
  health: Health | undefined,
  nowMs: number,
): CertificateRow {
  const { id, names, issuer, notBefore, notAfter, directory } = certificate
  const name = id.replace(/\+[0-9a-f]+$/, '')
  const ends = `${Date.parse(notAfter) < nowMs ? 'Ended' : 'Ends'} ${relative(notAfter, nowMs)}.`
  const idle = health?.end === null ? 'No router needs it.' : 'The cluster does not renew it.'
  const { servedBy = [], notServedBy = [] } = health ?? {}
  return {
    ...standingOf(certificate, order, health),
    name: id,
    also: names.filter((each) => each !== name),
    next: `${ends} ${order === undefined ? idle : nextOf(order, nowMs)}`,
    about: joined([
      issuer,
      `valid for ${span(Date.parse(notAfter) - Date.parse(notBefore))}, until ${clock(notAfter)}`,
      directory === null && 'imported',
    ]),
    hosts: joined([
      notServedBy.length > 0 && `not served by ${listed(notServedBy)}`,
      servedBy.length > 0 && `served by ${listed(servedBy)}`,
    ]),
    renewal: order === undefined || order.state === 'refused' ? null : id,
    isMissing: false,
  }
}

function standingOf(
  { state }: Certificate,
  order: Order | undefined,
  health: Health | undefined,
): StatusLabel {
  const isUnused = health?.end === null
  if (state === 'expired') return { tone: isUnused ? 'off' : 'bad', word: 'expired' }
  if (state === 'not-yet-valid') return { tone: 'off', word: 'not yet valid' }
  if (health?.end === 'urgent') return { tone: 'bad', word: 'ends soon' }
  if (health?.notServedBy.length) return { tone: 'warn', word: 'not served' }
  if (order?.problem) return { tone: 'warn', word: order.state }
  if (health?.end === 'late' || (health?.end === 'near' && !health.isRenewed))
    return { tone: 'warn', word: 'ends soon' }
  return isUnused ? { tone: 'off', word: 'unused' } : { tone: 'good', word: 'valid' }
}

function nextOf({ state, problem, renewAt, nextAttemptAt }: Order, nowMs: number): string {
  const isLater = nextAttemptAt !== null && Date.parse(nextAttemptAt) > nowMs
  if (problem !== null) {
    const verb = state === 'refused' ? 'It is not ordered' : 'The order failed'
    const again = isLater ? ` Next attempt ${relative(nextAttemptAt, nowMs)}.` : ''
    return `${verb}: ${problem.message.replace(/\.?$/, '.')}${again}`
  }
  if (state === 'ordering') return 'It is being ordered.'
  return state === 'valid' && renewAt !== null
    ? `Renews ${relative(renewAt, nowMs)}.`
    : 'Its order waits for its turn.'
}

/** "in 12 days", "3 hours ago". */
function relative(time: string, nowMs: number): string {
  const ms = Date.parse(time) - nowMs
  return ms < 0 ? `${span(-ms)} ago` : `in ${span(ms)}`
}

/** In the largest unit of which it has two. */
function span(ms: number): string {
  const [unit, size] = UNITS.find(([, size]) => ms >= 2 * size) ?? UNITS[3]
  return new Intl.NumberFormat('en', { style: 'unit', unit, unitDisplay: 'long' }).format(
    Math.round(ms / size),
  )
}

/** Why the rows say nothing about some hosts. */
export function unseenText({ hosts }: HealthAnswer): string {
  const part = (state: string, text: (names: string) => string) => {
    const names = hosts.filter((each) => each.state === state).map(({ node }) => node)
    return names.length > 0 && text(listed(names))
  }
  return joined(
    [
      hosts.every(({ state }) => state === 'no-traefik') && 'No host has a Traefik that polls its agent.',
      part('not-found', (names) => `No Traefik answers a handshake on ${names}.`),
      part('old-release', (names) => `The release on ${names} has no certificates.`),
      part('silent', (names) => `There is no answer from ${names}.`),
    ],
    ' ',
  )
}
