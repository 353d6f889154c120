import { localTime } from '../../../runtime/local-time.ts'
import { cut, idOf, type Notice, type NotifyMessage, worst } from '../message.ts'
import type { NotifyPolicy } from '../options.ts'
import type { Incident, Told } from '../outbox/records.ts'
import type { Cause } from './situation.ts'

const LINES_MAX = 10
const SUMMARY_LINES_MAX = 30

/** The beginning of an incident. The remedy comes before the lists, which a receiver may cut. */
export function problemOf(incident: Incident, causes: readonly Cause[], policy: NotifyPolicy): Notice {
  const title = `${incident.severity === 'fail' ? 'Failure' : 'Warning'}: ${headline(causes)}`
  return noticeOf('problem', incident, causes, title, [
    `Since ${localTime(policy, incident.since)}. ${causes[0]?.remedy}`,
    ...(incident.isFlapping ? ['It comes and goes. You will hear again when it has stayed away.'] : []),
    ...bullets(causes.map(({ seen }) => seen).filter((seen) => !title.endsWith(seen))),
    ...bullets(causes.flatMap(({ effects }) => effects)),
  ])
}

/** The end of some findings. `rest` is the incident without them. It names both times, because it may replace the beginning. */
export function endOf(rest: Incident, ended: readonly Told[], until: number, policy: NotifyPolicy): Notice {
  const over = [
    `From ${localTime(policy, rest.since)} until ${localTime(policy, until)}:`,
    ...bullets(ended.map(({ seen }) => seen)),
  ]
  if (rest.findings.length === 0)
    return noticeOf('resolved', rest, ended, `Resolved: ${headline(ended)}`, over)
  const title = `${ended.length} resolved, still wrong: ${headline(rest.findings)}`
  return noticeOf('update', rest, ended, title, [
    ...over,
    'Still wrong:',
    ...bullets(rest.findings.map(({ seen }) => seen)),
  ])
}

/** One notice for all that waited during the quiet hours. */
export function summaryOf(messages: readonly NotifyMessage[]): Notice {
  const notices = messages.flatMap(({ body }) => (body.type === 'events' ? [] : body))
  const titles = notices
    .toSorted((a, b) => Number(a.type === 'resolved') - Number(b.type === 'resolved'))
    .map(({ title }) => title)
  const about = { thread: idOf(messages.map(({ id }) => id)), severity: worst(notices) }
  return noticeOf('summary', about, [], `${notices.length} notifications from the quiet hours`, [
    '`constellation status` shows what is still wrong.',
    ...bullets(titles, SUMMARY_LINES_MAX),
  ])
}

/** Marks a notice as written without a quorum. */
export function asDirect(notice: Notice, node: string): Notice {
  const mark = `Sent directly by ${node}, without a quorum. Other hosts may tell you the same.`
  return { ...notice, direct: true, title: `(direct) ${notice.title}`, text: `${mark}\n${notice.text}` }
}

/** What `constellation notify test` sends. */
export function testMessage(
  { node, cluster }: { readonly node: string; readonly cluster: string },
  now: number,
): NotifyMessage {
  const id = idOf(node, now)
  const body = noticeOf('test', { thread: id, severity: 'warn' }, [], `Test from ${node}`, [
    'Notifications from this node reach you.',
  ])
  return { id, time: new Date(now).toISOString(), cluster, body }
}

function noticeOf(
  type: Notice['type'],
  { thread, severity }: Pick<Incident, 'thread' | 'severity'>,
  about: readonly Told[],
  title: string,
  lines: readonly string[],
): Notice {
  const findings = about.slice(0, LINES_MAX).map(({ id }) => id)
  return { type, thread, severity, title, text: cut(lines.join('\n'), 7000), findings, direct: false }
}

function headline(findings: readonly Told[]): string {
  const first = cut(findings[0]?.headline ?? findings[0]?.seen ?? '', 120)
  return findings.length > 1 ? `${first} (and ${findings.length - 1} more)` : first
}

function bullets(lines: readonly string[], linesMax = LINES_MAX): readonly string[] {
  const more = lines.length > linesMax ? [`and ${lines.length - linesMax} more`] : []
  return [...lines.slice(0, linesMax), ...more].map((line) => `• ${line}`)
}
