import { isUtf8 } from 'node:buffer'
import type { Command } from 'commander'
import type { ApiClient } from '../api-client.ts'
import {
  type AnswerFields,
  type ClientOptions,
  clientCommand,
  connect,
  printBody,
  record,
  records,
} from '../client-command.ts'
import { CliError } from '../errors.ts'
import { parseExact } from '../exact-json.ts'
import { helpNotes } from '../help/notes.ts'
import { inputName, inputText, readInput } from '../input.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'

/** `constellation txn`: runs several operations at once, all or none. */
export function txnCommand(io: CliIo): Command {
  return clientCommand(
    'txn',
    'Run several operations on keys at once, all or none. The file is a JSON array in the form of PUT /v1/txn: ' +
      '[{"KV":{"Verb":"set","Key":"a","Value":"<base64>"}}, …].',
    [
      'constellation txn move.json',
      `echo '[{"KV":{"Verb":"delete-tree","Key":"old/"}}]' | constellation txn -`,
      "constellation txn --json reads.json | jq '.Results[].KV.Value'",
    ],
  )
    .argument('<file>', 'FILE or @FILE; - reads standard input')
    .option('--json', 'print the API response as JSON')
    .addHelpText(
      'after',
      helpNotes(
        '\nVerbs: set, cas, lock, unlock, get, get-or-empty, get-tree, check-index, check-session, check-not-exists,\n' +
          'delete, delete-tree, delete-cas. If an operation fails, nothing is written, each failed one is named by its number\n' +
          'in the file, from 1, and the exit code is 1.',
      ),
    )
    .action(async (file: string, options: ClientOptions) => {
      const { parseOperations } = await import('../transfer/operations.ts')
      const text = inputText(await readInput(file, io), file)
      const operations = parseOperations(text, inputName(file))
      const api = await connect(options, io)
      const response = await api.send('/v1/txn', { method: 'PUT', body: Buffer.from(text) })
      if (response.status !== 200 && response.status !== 409) throw api.refusal(response)
      if (options.json === true) printBody(io, response.body)
      const answer = parseAnswer(api, response.body)
      if (response.status === 409) return reportFailures(io, operations, records(answer.Errors))
      if (options.json === true) return
      const rows = records(answer.Results).map((result) => resultRow(record(result.KV)))
      io.print(renderTable(['KEY', 'INDEX', 'FLAGS', 'SESSION', 'VALUE'], rows, 'done; no results'))
    })
}

function parseAnswer(api: ApiClient, body: Buffer): AnswerFields {
  try {
    return record(parseExact(body.toString('utf8')))
  } catch {
    return record(api.parse(body))
  }
}

/** Prints a line for each operation that failed. @throws CliError after that */
function reportFailures(io: CliIo, operations: readonly unknown[], errors: readonly AnswerFields[]): never {
  for (const { OpIndex: index, What: what } of errors) {
    const number = typeof index === 'number' ? index + 1 : cell(index)
    const operation = typeof index === 'number' ? operations[index] : undefined
    io.note(`operation ${number} of ${operations.length}${nameOf(operation)}: ${cell(what)}`)
  }
  throw new CliError(
    'CLI_FAILED',
    `nothing was written: ${errors.length} of ${operations.length} operations failed`,
  )
}

/** The verb and key of an operation, as ` (set app/a)`; "" if the file does not spell them as usual. */
function nameOf(operation: unknown): string {
  const { Verb, Key } = record(record(operation).KV)
  return typeof Verb === 'string' && typeof Key === 'string' ? ` (${Verb} ${Key})` : ''
}

function resultRow({ Key, ModifyIndex, Flags, Session, Value }: AnswerFields): string[] {
  return [Key, ModifyIndex, Flags, Session, typeof Value === 'string' ? valueText(Value) : null].map(cell)
}

/** The value if it is short text, else its size. */
function valueText(base64: string): string {
  const bytes = Buffer.from(base64, 'base64')
  return bytes.length <= 60 && isUtf8(bytes) ? new TextDecoder().decode(bytes) : `(${bytes.length} bytes)`
}
