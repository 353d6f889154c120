import { type AnswerFields, record, records } from '../../../cli/client-command.ts'
import { paragraphs, renderTable } from '../../../cli/table.ts'

/** The lines of `constellation traefik explain` for an answer of the API. */
export function explainText(answer: AnswerFields): readonly string[] {
  return paragraphs([head(answer), ...records(answer.instances).map(instanceLines), problemLines(answer)])
}

function head({ reason, counts, held, gone }: AnswerFields): readonly string[] {
  const { routers, services, servers } = record(counts)
  const lines = [
    typeof reason === 'string' ? `not served: ${reason}` : 'served',
    `${routers} routers, ${services} services, ${servers} servers`,
  ]
  if (Array.isArray(held) && held.length > 0)
    lines.push(`held, for many lost all servers at once: ${held.join(', ')}`)
  if (Array.isArray(gone) && gone.length > 0)
    lines.push(`without instances, routers stay for a while: ${gone.join(', ')}`)
  return lines
}

function instanceLines(instance: AnswerFields): readonly string[] {
  const source = typeof instance.source === 'string' ? ` (${instance.source})` : ''
  const where = `${instance.service} on ${instance.node}, ${instance.instance}${source}`
  const fate = instance.inDocument === true ? 'in the document' : `not in the document: ${instance.why}`
  const servers = Object.entries(record(instance.servers)).flatMap(([key, list]) =>
    (Array.isArray(list) ? list : []).map((address) => `  server  ${address} of ${key}`),
  )
  const retries = records(instance.retries).map(
    ({ object, added, what }) => `  ${added === true ? 'added ' : 'as is '}  ${object}: ${what}`,
  )
  const rows = records(instance.labels).map(({ label, fate, why }) => [
    String(label),
    String(fate),
    String(why ?? ''),
  ])
  return [
    `${where}: ${fate}`,
    ...servers,
    ...retries,
    ...renderTable(['LABEL', 'FATE', 'WHY'], rows, 'no labels'),
  ]
}

function problemLines({ problems, instances, withoutServer, counts }: AnswerFields): readonly string[] {
  if (instances !== undefined) return []
  const lines = [
    ...records(withoutServer).map(
      ({ service, why }) => `no server: ${service} can answer no request: ${why}`,
    ),
    ...records(problems).map(({ code, message }) => `${code}: ${message}`),
  ]
  if (lines.length > 0) return lines
  if (record(counts).servers !== 0) return ['no problems']
  return ['no server: a service becomes one if it has a port and the label or tag traefik.enable=true']
}
