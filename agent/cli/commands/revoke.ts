import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { askBelongings, warningLines } from '../belongings.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  printAnswer,
  record,
  records,
} from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'
import { generateInto } from './keyring.ts'

/** Longer than the agent waits for the other nodes, so that its own message arrives. */
const ORDER_TIMEOUT_MS = 120_000

type Api = Awaited<ReturnType<typeof connect>>

interface RevokeOptions extends ClientOptions {
  readonly newKey?: string
  readonly force?: boolean
  readonly list?: boolean
}

/** `constellation revoke`: put a host out, and change the key that it holds. */
export function revokeCommand(io: CliIo): Command {
  return clientCommand(
    'revoke',
    'Put a lost or stolen host out for good: every node refuses its identity, and the cluster key is changed. ' +
      'Run it on another host. It cannot be undone, and may be repeated.',
    ['constellation revoke n3 --new-key new.key', 'constellation revoke --list'],
  )
    .argument('[node]', 'its name or id')
    .option('--new-key <file>', 'write the new cluster key to this file, which must not exist')
    .option('--force', 'change the key although nodes are down; they need the new key by hand')
    .option('--list', 'show the revoked hosts')
    .option('--json', 'print JSON')
    .action(async (node: string | undefined, options: RevokeOptions) => {
      const { newKey, list = false } = options
      if (list && node === undefined) return await printAnswer(io, options, '/api/v1/revoked', revokedTable)
      if (list || node === undefined || newKey === undefined)
        throw new CliError('CLI_USAGE', 'give a node and --new-key FILE, or only --list')
      if (newKey === '-' || existsSync(newKey))
        throw new CliError('CLI_USAGE', '--new-key needs the name of a file that does not exist yet')
      await revoke(io, node, { ...options, newKey })
    })
}

function revokedTable(answer: unknown): readonly string[] {
  const rows = records(answer).map(({ name, id, since, keys }) =>
    [name, id, since, String(keys) === '' ? 'changed' : 'still valid'].map(cell),
  )
  return renderTable(['NODE', 'ID', 'SINCE', 'ITS KEY'], rows, 'no host is revoked')
}

async function revoke(
  io: CliIo,
  node: string,
  options: RevokeOptions & { readonly newKey: string },
): Promise<void> {
  const { newKey, force = false, json = false } = options
  const api = await connect(options, io)
  const { id, name, unconfirmed } = await order(api, `revoked/${encodeURIComponent(node)}`)
  if (!json) io.print(`revoked: ${cell(name)} (${cell(id)})`)
  const absent = records(unconfirmed)
  const leftOut = absent.map((each) => cell(each.name))
  if (absent.some(({ isAlive }) => isAlive === true || !force)) {
    throw new CliError(
      'CLI_FAILED',
      `the cluster key is not changed yet, because ${leftOut.join(', ')} did not confirm and could hand the new one to ${cell(name)}. ` +
        'Repeat this when they answer. --force leaves out those that are down',
    )
  }
  const { fingerprint, nodes } = await changeKey(api, await generateInto(newKey), leftOut).catch(
    (cause: Error) => {
      const advice = `${cell(name)} may still hold a valid key: repeat this with another file for --new-key`
      throw new CliError('CLI_FAILED', `${cause.message}. ${advice}`, { cause })
    },
  )
  if (json) return io.print(JSON.stringify({ id, name, fingerprint, nodes, leftOut }))
  io.print([
    `the only cluster key is now ${fingerprint}, on ${nodes.join(', ')}`,
    '',
    'Left for you:',
    '- Revoke any of these nodes that you do not know.',
    `- Copy ${newKey} over cluster.key_file on every host.`,
    ...leftOut.map((each) => `- On ${each}, also remove keyring.json from data_dir before its agent starts.`),
    '- With tls.auto, run "constellation tls rotate --force".',
    '- Renew or replace what "constellation certificates list" shows, and revoke it at the CA.',
    `- Replace the tokens that were used on ${cell(name)}, and the secrets in its files and in the store.`,
  ])
  io.note(warningLines(await askBelongings(api, cell(name))))
}

/** Makes `key` the only key of all nodes but `leftOut`, and answers who has it. @throws CliError */
async function changeKey(api: Api, key: string, leftOut: readonly string[]) {
  const step = async (action: string, body: object) => {
    const result = await order(api, `keyring/${action}${leftOut.length > 0 ? '?force' : ''}`, body)
    const missing = records(result.missing).find(({ name }) => !leftOut.includes(cell(name)))
    if (missing === undefined) return result
    throw new CliError(
      'CLI_FAILED',
      `${cell(missing.name)} did not confirm "keyring ${action}" (${cell(missing.reason)})`,
    )
  }
  const { fingerprint } = await step('install', { key })
  await step('use', { fingerprint })
  const { keys, nodes } = record(await api.expectJson('/api/v1/keyring', { timeoutMs: ORDER_TIMEOUT_MS }))
  for (const old of records(keys)) {
    if (old.fingerprint !== fingerprint) await step('remove', { fingerprint: old.fingerprint })
  }
  const holders = records(nodes).filter(({ source }) => source === 'answered')
  return { fingerprint: cell(fingerprint), nodes: holders.map(({ name }) => cell(name)) }
}

async function order(api: Api, path: string, json: object = {}): Promise<AnswerFields> {
  return record(await api.expectJson(`/api/v1/${path}`, { method: 'PUT', json, timeoutMs: ORDER_TIMEOUT_MS }))
}
