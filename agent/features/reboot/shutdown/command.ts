import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { type ClientOptions, clientCommand, connect } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { ShutdownProgress } from './routes.ts'

/** An agent that hangs holds up the shutdown for this long. systemd's watchdog gives up on it after the same time. */
const ANSWER_MS = 30_000
const LOOK_MS = 250

/** The hidden command that `constellation-shutdown.service` runs. It has the agent hand over, and prints the progress. */
export function handOverCommand(io: CliIo): Command {
  return clientCommand('__hand-over', 'Hand over all that this host runs, because it shuts down.', [
    'sudo constellation __hand-over',
  ]).action(async (options: ClientOptions) => {
    const api = await connect(options, io)
    let printed = 0
    for (let method: 'PUT' | 'GET' = 'PUT'; ; method = 'GET') {
      const body = await api.expect('/api/v1/shutdown', { method, timeoutMs: ANSWER_MS })
      const { isUnderWay, lines } = api.parse(body) as ShutdownProgress
      for (const line of lines.slice(printed)) io.note(line)
      printed = lines.length
      if (!isUnderWay) return
      await sleep(LOOK_MS)
    }
  })
}
