import type { Command } from 'commander'
import { NO_NODE_FOUND } from '../../../runtime/consul-texts.ts'
import type { ApiClient } from '../api-client.ts'
import { askBelongings, belongingLines, nextLines } from '../belongings.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  record,
  records,
} from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { confirmOnTerminal } from '../setup/dialogue.ts'

/** `constellation forget`: does what `raft remove`, `uncordon` and `force-leave --prune` do, as far as a dead host needs them. */
export function forgetCommand(io: CliIo): Command {
  return clientCommand(
    'forget',
    'Remove a host that is gone for good from the members and the consensus group. ' +
      'Refused for a living host. Projects stop waiting for it, so make sure that it is off and not only cut off. ' +
      'It first lists what only that host has, and on a terminal asks before it goes on.',
    ['constellation forget n3'],
  )
    .argument('<node>', 'name or id of the host')
    .option('-y, --yes', 'do not ask first')
    .action(async (node: string, options: ClientOptions & { readonly yes?: boolean }) => {
      const api = await connect(options, io)
      const { named } = await hostsCalled(api, node)
      const name = String(named[0]?.name ?? node)
      // A living host is refused below, and what the records give to its name is not lost with a dead namesake.
      const left = named.some(isLiving) ? null : await askBelongings(api, name)
      if (left !== null) await confirmOnTerminal(io, name, options, belongingLines(left))
      await forget(api, node)
      io.print(`forgotten: ${node}`)
      const isUnfinished = left?.belongings.some(({ state }) => state === 'needed')
      io.note(left && isUnfinished ? nextLines(left) : 'Next, check the cluster: `sudo constellation status`')
    })
}

async function hostsCalled(
  api: ApiClient,
  node: string,
): Promise<Record<'all' | 'named', readonly AnswerFields[]>> {
  const all = records(await api.expectJson('/api/v1/nodes'))
  return { all, named: all.filter(({ name, id }) => name === node || id === node) }
}

function isLiving({ status }: AnswerFields): boolean {
  return status === 'alive' || status === 'suspect'
}

/** Reads the members anew, because the host may have returned while the user was asked. */
async function forget(api: ApiClient, node: string): Promise<void> {
  const { all, named } = await hostsCalled(api, node)
  if (named.length === 0) {
    // The record that a host runs projects can outlast its membership, and pruning deletes that too.
    if (await prune(api, node)) return
    throw new CliError('CLI_FAILED', `there is no node "${node}"; \`constellation members\` lists them`)
  }
  const dead = named.filter((each) => !isLiving(each))
  // A host whose name a successor has taken is listed by its id, but the Raft route still finds it by that name.
  if (dead.length === 0 && all.some(({ status }) => status === 'unknown')) {
    const removed = await removePeer(api, node)
    dead.push(...all.filter(({ id, status }) => id === removed?.id && status === 'unknown'))
  } else {
    // This comes first because the leader may refuse it, and nothing else should have changed by then.
    for (const { id } of dead) await removePeer(api, String(id))
  }
  if (dead.length === 0)
    throw new CliError(
      'CLI_FAILED',
      `"${node}" is alive, or has only just failed; stop it and wait a few seconds`,
    )
  for (const { id, name, cordoned } of dead) {
    if (cordoned === true)
      await api.expect(`/api/v1/nodes/${encodeURIComponent(String(id))}/uncordon`, { method: 'PUT' })
    // Only pruning by name deletes the record that it runs projects, which a successor of that name must keep.
    const isShared = all.some((other) => other.name === name && other.id !== id)
    await prune(api, String(isShared ? id : name))
  }
}

/** Removes a node from the Raft group, and returns its name and id. Returns null if it was not in the group. */
async function removePeer(api: ApiClient, node: string): Promise<AnswerFields | null> {
  const answer = await api.send(`/api/v1/raft/peers/${encodeURIComponent(node)}`, { method: 'DELETE' })
  if (answer.status === 404) return null
  if (answer.status !== 200) throw api.refusal(answer)
  return record(api.parse(answer.body))
}

/** Removes a node from the members. Returns false for an unknown one, which Consul's API reports only in words. */
async function prune(api: ApiClient, node: string): Promise<boolean> {
  const answer = await api.send(`/v1/agent/force-leave/${encodeURIComponent(node)}?prune`, { method: 'PUT' })
  if (answer.status !== 200 && !answer.body.includes(NO_NODE_FOUND)) throw api.refusal(answer)
  return answer.status === 200
}
