import { coveringNames, plainName, timeText } from '../../../../providers/certificates/certificate.ts'
import { abridged, compareText, shorten } from '../../../../runtime/text.ts'
import { counted, lasting } from '../../../../runtime/words.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { cell, paragraphs, renderTable } from '../../../cli/table.ts'
import type { CertificateJson, CertificateList } from '../manage/list.ts'
import type { OrderJson } from '../ordering/routes.ts'

const EMPTY =
  'no certificates; add some with `constellation certificates import`, or set certificates.email to order them'
const LOCKED = 'no cluster key of this node decrypts it; import it again, or remove it'
/** The most pressing first. */
const URGENCY: readonly OrderJson['state'][] = ['failing', 'refused', 'ordering', 'waiting', 'valid']

/** `certificates list`: all in a table, or in detail what concerns one name or id. */
export async function runList(io: CliIo, name: string | undefined, options: ClientOptions): Promise<void> {
  const api = await connect(options, io)
  const all = (await api.expectJson('/api/v1/certificates')) as CertificateList
  const list = name === undefined ? all : about(all, plainName(name))
  if (!list.isCurrent)
    io.note(
      `warning: no leader answers, so this is the copy of ${list.node}, which may be out of date; without a leader nothing is ordered or renewed`,
    )
  if (options.json === true) io.writeJson(list)
  else io.print(name === undefined ? table(list, Date.now()) : details(list, Date.now()))
}

/** "2027-03-01 12:00 UTC, in 64 days". */
export function when(iso: string, nowMs: number): string {
  return `${timeText(Date.parse(iso))}, ${fromNow(iso, nowMs)}`
}

/** What happens next to an order, or why nothing does, in one line. */
export function orderText(order: OrderJson, nowMs: number): string {
  const { state, renewAt, nextAttemptAt, challenge, problem } = order
  const next =
    nextAttemptAt !== null && Date.parse(nextAttemptAt) > nowMs ? fromNow(nextAttemptAt, nowMs) : null
  if (state === 'valid')
    return renewAt === null ? '' : `renews ${Date.parse(renewAt) > nowMs ? fromNow(renewAt, nowMs) : 'now'}`
  if (state === 'ordering') return challenge === null ? 'ordering' : `ordering by ${challenge}`
  if (state === 'waiting') return next === null ? 'waits for its turn' : `will be ordered ${next}`
  if (state === 'refused') return `not ordered: ${problem?.message}`
  return `failed${next === null ? '' : `, next try ${next}`}: ${problem?.message}`
}

function fromNow(iso: string, nowMs: number): string {
  const ms = Date.parse(iso) - nowMs
  return ms < 0 ? `${lasting(-ms)} ago` : `in ${lasting(ms)}`
}

/** @throws CliError `CLI_FAILED` if nothing concerns the name */
function about(list: CertificateList, name: string): CertificateList {
  const fits = ({ id, names }: CertificateJson | OrderJson): boolean =>
    id === name || coveringNames(name).some((each) => names.includes(each))
  const certificates = list.certificates.filter(fits)
  const orders = list.orders.filter(
    (order) => fits(order) || certificates.some((each) => concerns(order, each)),
  )
  const locked = list.locked.filter((id) => id === name || id.startsWith(`${name}+`))
  if (certificates.length + orders.length + locked.length > 0)
    return { ...list, certificates, orders, locked }
  throw new CliError('CLI_FAILED', `no certificate covers "${name}", and none is ordered for it`)
}

function concerns(order: OrderJson, { id }: CertificateJson): boolean {
  return order.id === id || order.coveredBy.includes(id)
}

function table({ certificates, orders, locked }: CertificateList, nowMs: number): readonly string[] {
  const byUrgency = orders.toSorted(
    (a, b) =>
      URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state) || compareText(a.renewAt ?? '', b.renewAt ?? ''),
  )
  const ids = new Set([...certificates.map(({ id }) => id), ...locked])
  const rows = [
    ...certificates.map((certificate) => {
      const { names, issuer, notAfter, state, isServed, directory } = certificate
      const order = byUrgency.find((each) => concerns(each, certificate))
      const idle = directory === null ? 'imported; not renewed' : 'no longer wanted; not renewed'
      const expires = `${notAfter.slice(0, 10)}, ${fromNow(notAfter, nowMs)}`
      const next = order === undefined ? idle : orderText(order, nowMs)
      return [abridged(names, 2), isServed ? state : `${state}, unused`, expires, shorten(issuer, 32), next]
    }),
    ...locked.map((id) => [id, 'locked', '', '', LOCKED]),
    ...orders
      .filter(({ id, coveredBy, renewAt }) => !ids.has(id) && (coveredBy.length === 0 || renewAt === null))
      .map((order) => [order.id, 'missing', '', '', orderText(order, nowMs)]),
  ]
  const sorted = rows.sort(([a = ''], [b = '']) => compareText(a, b)).map((row) => row.map(cell))
  return renderTable(['NAMES', 'STATE', 'EXPIRES', 'ISSUER', 'NEXT'], sorted, EMPTY)
}

function details({ certificates, orders, locked }: CertificateList, nowMs: number): readonly string[] {
  const fields = (pairs: Readonly<Record<string, string | null>>): readonly string[] =>
    Object.entries(pairs).flatMap(([label, value]) => (value ? `${label.padEnd(13)}${value}` : []))
  return paragraphs([
    ...certificates.map((each) =>
      fields({
        certificate: each.id,
        names: each.names.join(', '),
        state: each.isServed
          ? each.state
          : `${each.state}; Traefik does not get it, since a valid one has some of its names`,
        issuer: each.issuer,
        'valid from': when(each.notBefore, nowMs),
        'valid until': when(each.notAfter, nowMs),
        'SHA-256': each.fingerprint,
        origin: each.directory === null ? 'imported' : `ordered at ${each.directory}`,
        renewal: orders.some((order) => concerns(order, each)) ? null : 'none by the cluster',
      }),
    ),
    ...locked.map((id) => fields({ certificate: id, state: `locked: ${LOCKED}` })),
    ...orders.map((each) =>
      fields({
        order: each.id,
        names: each.names.join(', '),
        'wanted by': each.wantedBy.join(', '),
        state: each.failures > 0 ? `${each.state}, after ${counted(each.failures, 'failure')}` : each.state,
        challenge: each.challenge,
        renewal: each.renewAt && when(each.renewAt, nowMs),
        'next try': each.nextAttemptAt && when(each.nextAttemptAt, nowMs),
        problem: each.problem && `${each.problem.message} (${each.problem.code})`,
      }),
    ),
  ])
}
