import type { Command } from 'commander'
import type { ApiClient } from '../api-client.ts'
import { type AnswerFields, type ClientOptions, clientCommand, record } from '../client-command.ts'
import type { CliIo } from '../io.ts'

/** A command below `access`. Each example is what follows `constellation access`. */
export function accessSubcommand(name: string, description: string, ...examples: readonly string[]): Command {
  const lines = examples.map((example) => `constellation access ${example}`)
  return clientCommand(name, description, lines).option('--json', 'print the API response as JSON')
}

/** The answer to a GET, or with a body to a PUT. @throws CliError */
export async function call(api: ApiClient, path: string, body?: object): Promise<AnswerFields> {
  return record(await api.expectJson(path, body === undefined ? {} : { method: 'PUT', json: body }))
}

/** A path of Consul's ACL API that also answers while access control is off. */
export function aclPath(...parts: readonly unknown[]): string {
  return `/v1/acl/${parts.map((part) => encodeURIComponent(String(part))).join('/')}?prepare`
}

/** Prints the answer with `--json`, else the lines. */
export function show(
  io: CliIo,
  options: ClientOptions,
  answer: unknown,
  lines: string | readonly string[],
): void {
  if (options.json === true) io.writeJson(answer)
  else io.print(lines)
}

/** Prints a new secret alone on standard output, so that it can go into a file or a variable. */
export function showSecret(io: CliIo, options: ClientOptions, answer: AnswerFields): void {
  const { secret = answer.SecretID, accessor = answer.AccessorID } = answer
  show(io, options, { ...answer, secret, accessor }, String(secret))
  if (options.json !== true)
    io.note(`This is the secret of the token ${accessor}. Keep it: it is not shown again.`)
}

/** The items of a JSON array, separated by commas. */
export function listed(value: unknown): string {
  return Array.isArray(value) ? value.join(', ') : ''
}

/** A line for each value that is not empty, after its label. */
export function labelled(values: AnswerFields): readonly string[] {
  return Object.entries(values).flatMap(([label, value]) =>
    value ? [`${`${label}:`.padEnd(13)}${value}`] : [],
  )
}
