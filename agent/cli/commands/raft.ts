import type { Command } from 'commander'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  newCommand,
  printAnswer,
  record,
} from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { raftStatusText } from '../raft-status.ts'
import { cell } from '../table.ts'
import { recoverCommand } from './raft-recover.ts'
import { raftTakeoverCommand } from './raft-takeover.ts'

/** Longer than the agent takes to answer, so that its own message arrives. */
const ORDER_TIMEOUT_MS = 10_000

/** `constellation raft`: the consensus group. */
export function raftCommand(io: CliIo): Command {
  const status = clientCommand('status', 'Show the state of Raft as one node sees it.', [
    'constellation raft status',
    'constellation raft status --json --http-addr 10.0.0.2:8500',
  ])
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions) =>
      printAnswer(io, options, '/api/v1/raft', (answer) => raftStatusText(record(answer))),
    )
  return newCommand('raft', 'Inspect and change the consensus group.', [
    'constellation raft status',
    'constellation raft transfer n2',
  ])
    .addCommand(status)
    .addCommand(transferCommand(io))
    .addCommand(addCommand(io))
    .addCommand(removeCommand(io))
    .addCommand(raftTakeoverCommand(io))
    .addCommand(recoverCommand(io))
}

function transferCommand(io: CliIo): Command {
  return clientCommand('transfer', 'Hand leadership to another voter and wait until it leads.', [
    'constellation raft transfer          # to the voter whose log is furthest',
    'constellation raft transfer n2',
    'constellation raft transfer n2 --json',
  ])
    .argument('[node]', 'name or id of the next leader')
    .option('--json', 'print the API response as JSON')
    .action(async (node: string | undefined, options: ClientOptions) => {
      const query = node === undefined ? '' : `?to=${encodeURIComponent(node)}`
      await order(io, options, 'PUT', `/api/v1/raft/transfer${query}`, (name) => `${name} leads`)
    })
}

function addCommand(io: CliIo): Command {
  return clientCommand(
    'add',
    'Make a living node a voter now. If there are already as many voters as cluster.voters allows, it replaces one of them.',
    ['constellation raft add n4', 'constellation raft add n4 --json'],
  )
    .argument('<node>', 'name or id of the node')
    .option('--json', 'print the API response as JSON')
    .action(async (node: string, options: ClientOptions) => {
      const path = `/api/v1/raft/peers/${encodeURIComponent(node)}`
      await order(io, options, 'PUT', path, (name, { role }) =>
        role === 'voter'
          ? `voter: ${name}`
          : `${name} is a learner and becomes a voter once it has caught up`,
      )
    })
}

function removeCommand(io: CliIo): Command {
  return clientCommand('remove', 'Remove a dead node from the consensus group.', [
    'constellation raft remove n3',
    'constellation raft remove 12D3KooWSBVWEqB4W1ws5EyhYnPf3ig4xxXDvT9AUDkZ8BC7VovF --json',
  ])
    .argument('<node>', 'name or id of the node, which must be stopped')
    .option('--json', 'print the API response as JSON')
    .action(async (node: string, options: ClientOptions) => {
      const path = `/api/v1/raft/peers/${encodeURIComponent(node)}`
      await order(io, options, 'DELETE', path, (name) => `removed: ${name}`)
    })
}

function order(
  io: CliIo,
  options: ClientOptions,
  method: 'PUT' | 'DELETE',
  path: string,
  sentence: (name: string, answer: AnswerFields) => string,
): Promise<void> {
  return printAnswer(io, options, { method, path, timeoutMs: ORDER_TIMEOUT_MS }, (answer) =>
    sentence(cell(record(answer).name), record(answer)),
  )
}
