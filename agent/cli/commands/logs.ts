import { type Command, InvalidArgumentError, Option } from 'commander'
import { untilSignal } from '../../process/signals.ts'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

const REFUSAL_BYTES_MAX = 64 * 1024

interface LogsOptions extends ClientOptions {
  readonly lines: string
  readonly level: string
  readonly follow?: boolean
}

/** `constellation logs`: the log of a running agent, wherever its output goes. */
export function logsCommand(io: CliIo): Command {
  return clientCommand(
    'logs',
    'Show the latest lines that an agent has logged since its start. For earlier ones see `journalctl -u constellation`.',
    [
      'constellation logs',
      'constellation logs --follow --level warn',
      'constellation logs --lines 1000 --json | jq .msg',
    ],
  )
    .option('-f, --follow', 'go on with new lines until Ctrl-C')
    .addOption(
      new Option('-n, --lines <n>', 'number of past lines').argParser(lineCount).default('100', '100'),
    )
    .addOption(
      new Option('--level <level>', 'lowest severity')
        .choices(['error', 'warn', 'info', 'debug', 'trace'])
        .default('trace', 'all that log.level lets the agent write'),
    )
    .option('--json', 'print each line as JSON')
    .action((options: LogsOptions) => untilSignal(({ signal }) => show(io, options, signal)))
}

function lineCount(value: string): string {
  if (!/^\d{1,6}$/.test(value)) throw new InvalidArgumentError('It must be a whole number 0-999999.')
  return value
}

async function show(io: CliIo, options: LogsOptions, signal: AbortSignal): Promise<void> {
  const { readAll } = await import('../api-client.ts')
  const { lines, level, follow = false, json = false } = options
  const api = await connect(options, io)
  const path = `/v1/agent/monitor?loglevel=${level}&logjson=${json}&recent=${lines}&follow=${follow}`
  const { status, body } = await api.stream(path, { signal })
  if (status !== 200) throw api.refusal({ status, body: await readAll(body, REFUSAL_BYTES_MAX) })
  const isWhole = await body
    .setEncoding('utf8')
    .forEach((text: string) => {
      io.write(text)
    })
    .then(
      () => !follow,
      () => false,
    )
  if (!isWhole && !signal.aborted) {
    throw new CliError('CLI_FAILED', `the agent at ${api.address} has stopped, or the connection broke`)
  }
}
