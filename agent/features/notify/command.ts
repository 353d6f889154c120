import { Argument, type Command } from 'commander'
import { RECEIVERS } from '../../../providers/notify/options.ts'
import type { QueueReport, RetrySelection } from '../../../providers/notify/outbox/queue.ts'
import { counted } from '../../../runtime/words.ts'
import {
  type ClientOptions,
  clientCommand,
  connect,
  newCommand,
  printAnswer,
  printBody,
  record,
  records,
} from '../../cli/client-command.ts'
import type { CliIo } from '../../cli/io.ts'
import { cell, paragraphs, renderTable } from '../../cli/table.ts'

/** Longer than the agent waits for a receiver. */
const PUT_OPTIONS = { method: 'PUT', timeoutMs: 30_000 } as const

type Options = ClientOptions & RetrySelection & { readonly all?: boolean }

/** `constellation notify`: try the receivers of notifications, and look after the outbox. */
export function notifyCommand(io: CliIo): Command {
  const only = () => new Argument('[receiver]', 'only this receiver').choices(RECEIVERS)
  const commands = [
    clientCommand('test', 'Send a test notification from this node, and show what each receiver answered.', [
      'constellation notify test',
      'constellation notify test ntfy',
    ])
      .addArgument(only())
      .action((receiver: string | undefined, options: Options) => test(io, { ...options, receiver })),
    clientCommand('queue', 'Show the receivers, and the notifications that are queued or were given up.', [
      'constellation notify queue --all',
    ])
      .option('--all', 'also list the latest notifications that were sent')
      .action((options: Options) =>
        printAnswer(io, options, '/api/v1/notify', (report: QueueReport) => queueText(report, options)),
      ),
    clientCommand('retry', 'Retry the notifications that are queued or were given up.', [
      'constellation notify retry',
      'constellation notify retry relay --id 3f9c2a7be01d4c58',
    ])
      .addArgument(only())
      .option('--id <id>', 'only this notification, even if it was sent')
      .action((receiver: string | undefined, options: Options) => retry(io, { ...options, receiver })),
  ]
  const notify = newCommand(
    'notify',
    'Test and inspect notifications about findings, and the relay of events.',
    ['constellation notify test', 'constellation notify queue'],
  )
  for (const command of commands)
    notify.addCommand(command.option('--json', 'print the API response as JSON'))
  return notify
}

async function test(io: CliIo, options: Options): Promise<void> {
  const api = await connect(options, io)
  const body = await api.expect('/api/v1/notify/test', {
    ...PUT_OPTIONS,
    query: { receiver: options.receiver },
  })
  const results = records(api.parse(body))
  if (results.some(({ error }) => error !== null)) io.exitCode = 1
  if (options.json === true) return printBody(io, body)
  io.print(
    results.map(
      ({ receiver, error }) => `${cell(receiver).padEnd(11)}${error === null ? 'sent' : `FAILED: ${error}`}`,
    ),
  )
}

function queueText({ sender, receivers, messages }: QueueReport, options: Options): readonly string[] {
  if (receivers.length === 0) return ['no node has a receiver; add one below notify in the configuration']
  const short = (time: string | null) => time?.replace(/\.\d+/, '')
  const receiverRows = receivers.map(({ name, state, waiting, retryAt, error }) =>
    [name, state, waiting, short(retryAt), error].map(cell),
  )
  const rows = messages
    .filter(({ state }) => options.all === true || state !== 'sent')
    .map(({ id, receiver, state, attempts, time, body, error }) =>
      [
        id,
        receiver,
        state,
        attempts,
        short(time),
        body.type === 'events' ? counted(body.events.length, 'event') : body.title,
        error,
      ].map(cell),
    )
  return paragraphs([
    [`sender: ${sender ?? 'none'}`],
    renderTable(['RECEIVER', 'STATE', 'WAITING', 'NEXT TRY', 'ERROR'], receiverRows, ''),
    renderTable(
      ['ID', 'RECEIVER', 'STATE', 'TRIES', 'WRITTEN', 'MESSAGE', 'ERROR'],
      rows,
      'no notification is queued',
    ),
  ])
}

function retry(io: CliIo, options: Options): Promise<void> {
  const query = { receiver: options.receiver, id: options.id }
  return printAnswer(io, options, { ...PUT_OPTIONS, path: '/api/v1/notify/retry', query }, (answer) => {
    const due = Number(record(answer).due)
    return due === 0 ? 'nothing to retry' : `${counted(due, 'message')} will be tried now`
  })
}
