import type { Command } from 'commander'
import { type ClientOptions, clientCommand, connect, printBody, record } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

const EXIT_CONFIG = 78

type Reloaded = Readonly<Record<'changed' | 'needsRestart' | 'warnings' | 'problems', readonly string[]>>

/** `constellation reload`: like SIGHUP, but it waits for the result. */
export function reloadCommand(io: CliIo): Command {
  return clientCommand(
    'reload',
    'Make an agent read its configuration and service files again. Says what changed, and what needs a restart.',
    ['constellation reload'],
  )
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions) => reload(io, options))
}

async function reload(io: CliIo, options: ClientOptions): Promise<void> {
  const api = await connect(options, io)
  const response = await api.send('/api/v1/reload', { method: 'PUT' })
  if (response.status === 409) {
    const { message } = record(record(api.parse(response.body)).error)
    io.note([...String(message).split('\n'), 'constellation: not reloaded; the agent runs on as before'])
    io.exitCode = EXIT_CONFIG
    return
  }
  if (response.status === 404) {
    throw new CliError('CLI_FAILED', `the agent at ${api.address} runs an older release`, {
      remedy: 'use `systemctl reload constellation`',
    })
  }
  if (response.status !== 200) throw api.refusal(response)
  const { changed, needsRestart, warnings, problems } = api.parse(response.body) as Reloaded
  if (problems.length > 0) io.exitCode = 1
  if (options.json === true) return printBody(io, response.body)
  const applied = changed.filter((name) => !needsRestart.includes(name))
  io.print(`reloaded: ${applied.join(', ') || 'no setting in force has changed'}`)
  if (needsRestart.length > 0) io.print(`needs a restart: ${needsRestart.join(', ')}`)
  io.note([...warnings.map((line) => `warning: ${line}`), ...problems])
}
