import type { Command } from 'commander'
import { type ClientOptions, clientCommand, printAnswer, record } from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell } from '../table.ts'

/** Longer than the agent takes to answer, so that its own message arrives. */
const ORDER_TIMEOUT_MS = 10_000

/** `constellation cordon`: a node gets no new traffic and does not vote. */
export function cordonCommand(io: CliIo): Command {
  return clientCommand(
    'cordon',
    'Keep new traffic, votes and leadership away from a node, for maintenance or because it cannot be trusted. ' +
      'It stays a voter until another node can take its place. The cordon outlives restarts and lasts until `uncordon`.',
    ['constellation cordon n2', 'constellation cordon n2 --json'],
  )
    .argument('<node>', 'name or id of the node')
    .option('--json', 'print the API response as JSON')
    .action((node: string, options: ClientOptions) => decide(io, options, node, 'cordon'))
}

/** `constellation uncordon`: the node gets traffic and may vote again. */
export function uncordonCommand(io: CliIo): Command {
  return clientCommand(
    'uncordon',
    'Lift the cordon of a node, and end its drain. It may become a voter again when one is needed.',
    ['constellation uncordon n2', 'constellation uncordon n2 && constellation raft add n2'],
  )
    .argument('<node>', 'name or id of the node')
    .option('--json', 'print the API response as JSON')
    .action((node: string, options: ClientOptions) => decide(io, options, node, 'uncordon'))
}

function decide(
  io: CliIo,
  options: ClientOptions,
  node: string,
  action: 'cordon' | 'uncordon',
): Promise<void> {
  const path = `/api/v1/nodes/${encodeURIComponent(node)}/${action}`
  return printAnswer(io, options, { method: 'PUT', path, timeoutMs: ORDER_TIMEOUT_MS }, (answer) => {
    const { name, role } = record(answer)
    const votes = action === 'cordon' && (role === 'leader' || role === 'voter')
    const more = votes ? ` (it is a ${cell(role)} until another node has taken its place)` : ''
    return `${action}ed: ${cell(name)}${more}`
  })
}
