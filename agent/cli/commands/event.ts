import { isUtf8 } from 'node:buffer'
import type { Command } from 'commander'
import { nonEmpty } from '../argument-values.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  newCommand,
  printAnswer,
  printBody,
  record,
  records,
} from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'

const STDIN_BYTES_MAX = 1024 * 1024
/** Most characters of a payload in a row. */
const PREVIEW_CHARS_MAX = 60
const HEADERS = ['ID', 'NAME', 'LTIME', 'FOR', 'PAYLOAD']

/** `constellation event`: user events. */
export function eventCommand(io: CliIo): Command {
  return newCommand(
    'event',
    'Send an event to every agent, or those whose node or services match, and list those received. Subscribe with ' +
      '`constellation watch --type event`. Events reach the agents that are there now; nothing keeps them for others.',
    [
      'constellation event deploy v42',
      "constellation event reload --service '^web$' --tag blue",
      'constellation event list --name deploy',
      'constellation event fire list      # an event that is called list',
    ],
  )
    .usage('[options] NAME [PAYLOAD] | list')
    .addCommand(fireCommand(io), { isDefault: true })
    .addCommand(listCommand(io))
}

interface FireOptions extends ClientOptions {
  readonly node?: string
  readonly service?: string
  readonly tag?: string
}

function fireCommand(io: CliIo): Command {
  return clientCommand('fire', 'Send an event; what `constellation event NAME` does.', [
    'constellation event deploy v42',
    'constellation event deploy - < manifest.json',
    "constellation event reload --node '^edge-' --service web --json",
  ])
    .argument('<name>', 'name of the event', nonEmpty)
    .argument('[payload]', 'data of up to 16 KiB for listeners; - reads it from standard input')
    .option('--node <regex>', 'only agents whose node name matches (RE2, anywhere in the name)', nonEmpty)
    .option('--service <regex>', 'only agents with a service whose name matches', nonEmpty)
    .option('--tag <regex>', 'with --service: only if the service has a matching tag', nonEmpty)
    .option('--json', 'print the API response as JSON')
    .action(async (name: string, payload: string | undefined, options: FireOptions) => {
      const { node, service, tag } = options
      const api = await connect(options, io)
      const body = await api.expect(`/v1/event/fire/${encodeURIComponent(name)}`, {
        method: 'PUT',
        query: { node, service, tag },
        body: await payloadOf(payload ?? '', io),
      })
      if (options.json === true) return printBody(io, body)
      io.print(`fired: ${name}  ${cell(record(api.parse(body)).ID)}`)
    })
}

async function payloadOf(payload: string, io: CliIo): Promise<Uint8Array> {
  if (payload !== '-') return Buffer.from(payload, 'utf8')
  const { readStdin } = await import('../input.ts')
  return readStdin(io, STDIN_BYTES_MAX)
}

function listCommand(io: CliIo): Command {
  return clientCommand('list', 'List the latest events for the node of this agent, oldest first.', [
    'constellation event list',
    "constellation event list --name deploy --json | jq -r '.[-1].Payload | @base64d'",
  ])
    .option('--name <name>', 'only events with this name', nonEmpty)
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions & { readonly name?: string }) =>
      printAnswer(io, options, { path: '/v1/event/list', query: { name: options.name } }, (events) =>
        renderTable(HEADERS, records(events).map(eventRow), 'no events'),
      ),
    )
}

function eventRow(event: AnswerFields): string[] {
  const filters = [
    ['node', event.NodeFilter],
    ['service', event.ServiceFilter],
    ['tag', event.TagFilter],
  ]
  const given = filters.filter(([, regex]) => typeof regex === 'string' && regex !== '')
  const wanted = given.map(([what, regex]) => `${what}=${regex}`).join(' ')
  return [
    cell(event.ID),
    cell(event.Name),
    cell(event.LTime),
    wanted === '' ? 'all' : wanted,
    payloadText(event),
  ]
}

function payloadText({ Payload: base64 }: AnswerFields): string {
  if (typeof base64 !== 'string') return '-'
  const bytes = Buffer.from(base64, 'base64')
  if (!isUtf8(bytes)) return `${bytes.length} bytes`
  const text = new TextDecoder().decode(bytes)
  return text.length > PREVIEW_CHARS_MAX ? `${text.slice(0, PREVIEW_CHARS_MAX)}…` : text
}
