import { readFile } from 'node:fs/promises'
import type { Command } from 'commander'
import type { ApiClient, ApiRequest } from '../api-client.ts'
import { nonEmpty, uint64 } from '../argument-values.ts'
import { type ClientOptions, clientCommand, connect, newCommand, printBody } from '../client-command.ts'
import { CliError } from '../errors.ts'
import { readStdin } from '../input.ts'
import type { CliIo } from '../io.ts'
import { exportCommand, importCommand } from './kv-transfer.ts'
import { watchCommand } from './kv-watch.ts'

const STDIN_BYTES_MAX = 64 * 1024 * 1024

/** `constellation kv`: the replicated key-value store. */
export function kvCommand(io: CliIo): Command {
  return newCommand('kv', 'Read and write the key-value store.', [
    'constellation kv put greeting hello',
    'constellation kv get greeting',
  ])
    .addCommand(getCommand(io))
    .addCommand(putCommand(io))
    .addCommand(deleteCommand(io))
    .addCommand(listCommand(io))
    .addCommand(watchCommand(io))
    .addCommand(exportCommand(io))
    .addCommand(importCommand(io))
}

function getCommand(io: CliIo): Command {
  return clientCommand('get', 'Print the value of a key. Files and programs get it byte for byte.', [
    'constellation kv get app/config',
    "constellation kv get --json app/config | jq '.[0].ModifyIndex'",
  ])
    .argument('<key>', 'key to read', nonEmpty)
    .option('--json', 'print the API response as JSON: an array of one entry, with the value in base64')
    .action(async (key: string, options: ClientOptions) => {
      const api = await connect(options, io)
      const response = await api.send(await keyPath(key), { query: { raw: options.json !== true } })
      if (response.status === 404 && response.body.length === 0) throw noSuchKey(key)
      if (response.status !== 200) throw api.refusal(response)
      if (options.json === true) return printBody(io, response.body)
      io.write(response.body)
      // A file or a pipe gets exactly the bytes. On a terminal a newline puts the prompt on its own line.
      if (io.isTerminal && response.body.at(-1) !== 0x0a) io.write('\n')
    })
}

function putCommand(io: CliIo): Command {
  return clientCommand('put', 'Write the value of a key.', [
    'constellation kv put app/config on',
    'constellation kv put app/config @config.json',
    'openssl rand 32 | constellation kv put app/seed -',
    'constellation kv put --cas 0 app/config first     # only if the key does not exist',
    'constellation kv put app/offset -- -5             # a value that begins with a dash',
  ])
    .argument('<key>', 'key to write', nonEmpty)
    .argument('<value>', 'the value; @FILE reads it from a file, - from standard input')
    .option(
      '--cas <index>',
      'write only if ModifyIndex of the entry is this; 0 = only if there is none',
      uint64,
    )
    .option('--flags <number>', 'number to keep with the entry', uint64)
    .action(async (key: string, value: string, options: ClientOptions & { cas?: string; flags?: string }) => {
      const api = await connect(options, io)
      const body = await readValue(value, io)
      const query = { cas: options.cas, flags: options.flags }
      const answer = await change(api, key, { method: 'PUT', query, body })
      requireTrue(answer, key, options.cas)
      io.print(`written: ${key}`)
    })
}

function deleteCommand(io: CliIo): Command {
  return clientCommand('delete', 'Delete a key, or everything below a prefix.', [
    'constellation kv delete app/config',
    'constellation kv delete --recurse app/',
  ])
    .argument('<key>', 'key, or prefix with --recurse', nonEmpty)
    .option('--recurse', 'delete every key that begins with <key>')
    .option('--cas <index>', 'delete only if ModifyIndex of the entry is this', uint64)
    .action(async (key: string, options: ClientOptions & { cas?: string; recurse?: boolean }) => {
      if (options.recurse === true && options.cas !== undefined) {
        throw new CliError('CLI_USAGE', '--recurse and --cas exclude each other')
      }
      const api = await connect(options, io)
      const query = { recurse: options.recurse, cas: options.cas }
      const answer = await change(api, key, { method: 'DELETE', query })
      requireTrue(answer, key, options.cas)
      io.print(`deleted: ${key}`)
    })
}

function listCommand(io: CliIo): Command {
  return clientCommand('list', 'List the keys that begin with a prefix, one per line.', [
    'constellation kv list',
    'constellation kv list app/',
    'constellation kv list --json app/',
  ])
    .argument('[prefix]', 'key prefix', '')
    .option('--json', 'print the API response as JSON')
    .action(async (prefix: string, options: ClientOptions) => {
      const api = await connect(options, io)
      const response = await api.send(`${await keyPath(prefix)}?keys`)
      const none = response.status === 404 && response.body.length === 0
      if (!none && response.status !== 200) throw api.refusal(response)
      const body = none ? Buffer.from('[]') : response.body
      if (options.json === true) return printBody(io, body)
      const keys = api.parse(body)
      // On standard error, so that a loop over the keys does not take this sentence for a key.
      if (!Array.isArray(keys) || keys.length === 0) {
        io.note(`no keys${prefix === '' ? '' : ` below ${prefix}`}`)
        return
      }
      if (io.isTerminal) io.print(keys.map(String))
      else io.write(keys.map((key) => `${key}\n`).join(''))
    })
}

/** Sends a write, and returns its answer. @throws CliError */
async function change(api: ApiClient, key: string, request: ApiRequest): Promise<unknown> {
  return api.expectJson(await keyPath(key), request)
}

async function keyPath(key: string): Promise<string> {
  const { encodeKey } = await import('../api-client.ts')
  return `/v1/kv/${encodeKey(key)}`
}

async function readValue(value: string, io: CliIo): Promise<Uint8Array> {
  if (value === '-') return readStdin(io, STDIN_BYTES_MAX)
  if (!value.startsWith('@')) return Buffer.from(value, 'utf8')
  try {
    return await readFile(value.slice(1))
  } catch (cause) {
    const message = `cannot read the value: ${(cause as Error).message} (@ names a file; use - to write a value that begins with @)`
    throw new CliError('CLI_FAILED', message, { cause })
  }
}

/** Consul's API answers 200 with `false` if a compare-and-set failed. */
function requireTrue(answer: unknown, key: string, cas: string | undefined): void {
  if (answer === true) return
  const why =
    cas === undefined
      ? 'the agent refused'
      : cas === '0'
        ? 'the key exists already'
        : `the ModifyIndex of the entry is not ${cas}`
  throw new CliError('CLI_FAILED', `nothing changed at ${key}: ${why}`)
}

function noSuchKey(key: string): CliError {
  return new CliError('CLI_FAILED', `no such key: ${key}`)
}
