import { type Command, InvalidArgumentError } from 'commander'
import { suggest } from '../../../runtime/suggest.ts'
import { CLUSTER_EVENT_TYPES, isClusterEventType } from '../../telemetry/cluster-events/event-types.ts'
import { type ClientOptions, clientCommand, connect, record } from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell } from '../table.ts'

const RECENT = '20'
/** Fields that have a fixed place in every line. */
const PLACED: ReadonlySet<string> = new Set(['time', 'id'])

/** `constellation events`: what happens in the cluster, as it happens. */
export function eventsCommand(io: CliIo): Command {
  return clientCommand(
    'events',
    'Follow events of nodes, services, leases and the leader until Ctrl-C. Begins with the latest past events.',
    [
      'constellation events',
      'constellation events --recent 0 --type node-failed --type service-down',
      'constellation events --json | jq \'select(.event == "lease-moved")\'',
    ],
  )
    .option('--recent <n>', 'number of past events to begin with', RECENT)
    .option('--type <type>', 'only events of this type; repeatable', eventType, [])
    .option('--json', 'print each event as one line of JSON')
    .action((options: ClientOptions & { readonly recent: string; readonly type: readonly string[] }) =>
      followEvents(io, options),
    )
}

/** Adds a type of event to those given before. @throws InvalidArgumentError for an unknown type */
function eventType(value: string, previous: readonly string[]): readonly string[] {
  if (isClusterEventType(value)) return [...previous, value]
  const better = suggest(value, CLUSTER_EVENT_TYPES)
  const hint = better === null ? '' : ` Did you mean ${better}?`
  throw new InvalidArgumentError(
    `There is no such event.${hint} There are ${CLUSTER_EVENT_TYPES.join(', ')}.`,
  )
}

async function followEvents(
  io: CliIo,
  options: ClientOptions & { readonly recent: string; readonly type: readonly string[] },
): Promise<void> {
  const { follow } = await import('../watch/follow.ts')
  const { untilSignal } = await import('../../process/signals.ts')
  const api = await connect(options, io)
  const query = new URLSearchParams([
    ['recent', options.recent],
    ...options.type.map((type) => ['type', type]),
  ])
  const note = (line: string): void => io.note(line)
  const listener = {
    begin() {},
    note,
    events(events: readonly { readonly type: string; readonly data: string }[]) {
      for (const { type, data } of events) {
        if (type === 'ready') continue
        const fields = record(JSON.parse(data))
        if (type === 'reset') note(cell(fields.reason))
        else if (options.json === true) io.writeJson({ event: type, ...fields })
        else io.print(eventLine(type, fields))
      }
    },
  }
  await untilSignal(({ signal }) => follow(api, `/api/v1/events?${query}`, listener, signal))
}

/** An event as a line for people: time, type and fields. */
function eventLine(type: string, fields: Readonly<Record<string, unknown>>): string {
  const details = Object.entries(fields)
    .filter(([name]) => !PLACED.has(name))
    .map(([name, value]) => `${name}=${cell(value)}`)
  return [cell(fields.time), type.padEnd(15), ...details].join('  ')
}
