import type { Command } from 'commander'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'

/** Longer than the agent waits for the other node, so that its own message arrives. */
const DIAL_TIMEOUT_MS = 15_000

/** `constellation reconnect`: members that have all moved find each other again. */
export function reconnectCommand(io: CliIo): Command {
  return clientCommand(
    'reconnect',
    'Tell this agent where the other members are, after all hosts have changed their addresses. ' +
      'Run it on one host, with the new addresses of the others. The agents remember them.',
    ['constellation reconnect 192.168.1.12 192.168.1.13', 'constellation reconnect 192.168.1.12:7000'],
  )
    .argument('<address...>', 'IP or IP:PORT of another member (default port: 7946)')
    .action(async (addresses: readonly string[], options: ClientOptions) => {
      const api = await connect(options, io)
      // One host that is off must not keep the others apart.
      for (const address of addresses) {
        const path = `/v1/agent/join/${encodeURIComponent(address)}`
        try {
          await api.expect(path, { method: 'PUT', timeoutMs: DIAL_TIMEOUT_MS })
          io.print(`connected to ${address}`)
        } catch (error) {
          if (!(error instanceof CliError)) throw error
          io.note(`constellation: ${error.message}`)
          io.exitCode = 1
        }
      }
    })
}
