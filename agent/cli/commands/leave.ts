import type { Command } from 'commander'
import { askBelongings, warningLines } from '../belongings.ts'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** Longer than an agent takes to leave, so that its own message arrives. */
const LEAVE_TIMEOUT_MS = 15_000

/** `constellation leave`: the agent leaves the cluster and ends. */
export function leaveCommand(io: CliIo): Command {
  return clientCommand(
    'leave',
    'Make an agent leave the cluster and exit, like SIGTERM. The others list it as left, not as failed.',
    ['constellation leave', 'constellation leave --http-addr 10.0.0.3:8500'],
  ).action(async (options: ClientOptions) => {
    const api = await connect(options, io)
    io.note(warningLines(await askBelongings(api)))
    await api.expect('/v1/agent/leave', { method: 'PUT', timeoutMs: LEAVE_TIMEOUT_MS })
    io.print(`the agent at ${api.address} leaves`)
  })
}

/** `constellation force-leave`: a failed member is declared left. */
export function forceLeaveCommand(io: CliIo): Command {
  return clientCommand(
    'force-leave',
    'Declare that a failed member has left the cluster, so that nobody tries to reach it any more and its name is free. ' +
      'Refused for a living member. If it comes back, it is a member again.',
    ['constellation force-leave n3', 'constellation force-leave n3 --prune   # do not even list it any more'],
  )
    .argument('<node>', 'name or id of the member')
    .option('--prune', 'forget the member entirely, even if it has left already')
    .action(async (node: string, options: ClientOptions & { readonly prune?: boolean }) => {
      const api = await connect(options, io)
      const path = `/v1/agent/force-leave/${encodeURIComponent(node)}`
      await api.expect(path, { method: 'PUT', query: { prune: options.prune } })
      io.print(`${options.prune === true ? 'forgotten' : 'declared left'}: ${node}`)
    })
}
