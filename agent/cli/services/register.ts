import type { Command } from 'commander'
import { FILE_BYTES_MAX, readDefinitions, refuseHcl } from '../../../providers/service-files/documents.ts'
import { type ApiClient, encodeKey } from '../api-client.ts'
import { type AnswerFields, type ClientOptions, clientCommand, connect } from '../client-command.ts'
import { CliError } from '../errors.ts'
import { inputName, inputText, readInput } from '../input.ts'
import type { CliIo } from '../io.ts'
import { type DefinitionFlags, definitionFromFlags, withDefinitionFlags } from './definition-flags.ts'

const JSON_HELP = 'print what was done as JSON'

interface RegisterOptions extends ClientOptions, DefinitionFlags {
  readonly replaceExistingChecks?: boolean
}

/** `constellation services register`: registers one service by flags, or all services of files. */
export function registerCommand(io: CliIo): Command {
  const command = clientCommand(
    'register',
    'Register services with the agent that is asked, or replace them: one by flags, or all in files, YAML or JSON in the ' +
      'fields of the API, alone, in a list, or below `service` or `services`. They stay until they are deregistered, over restarts.',
    [
      'constellation services register --name web --port 8080 --check-http http://127.0.0.1:8080/health --interval 5s',
      "constellation services register --name web --id web-2 --port 8081 --tag traefik.enable=true --tag 'traefik.http.routers.web.rule=Host(`web.example.com`)'",
      'constellation services register web.yaml db.json',
      'constellation services register - < web.json',
    ],
  )
    .argument('[file...]', 'files to read; - for standard input')
    .option('--replace-existing-checks', 'remove checks of the service that are not given again')
    .option('--json', JSON_HELP)
  return withDefinitionFlags(command).action(async (files: readonly string[]) => {
    const options = command.optsWithGlobals() as RegisterOptions
    const given = definitionFromFlags(options)
    if (given !== null && files.length > 0) {
      throw new CliError('CLI_USAGE', 'a service is described by flags or by files, not by both')
    }
    if (given === null && files.length === 0) {
      throw new CliError('CLI_USAGE', 'name a file, or describe a service with --name and other flags')
    }
    const sources = given === null ? await fromFiles(files, io) : [{ what: 'the service', definition: given }]
    const api = await connect(options, io)
    const done: string[] = []
    try {
      for (const { what, definition } of sources) done.push(await register(api, what, definition, options))
    } finally {
      // The services before the refused one are registered, and the user must know that.
      print(io, options, 'registered', done)
    }
  })
}

/** `constellation services deregister`. */
export function deregisterCommand(io: CliIo): Command {
  const command: Command = clientCommand(
    'deregister',
    'Remove a service and its checks, by its id, from the agent with which it is registered.',
    [
      'constellation services deregister web',
      'constellation services deregister web-2 --http-addr 10.0.0.2:8500',
    ],
  )
    .argument('<service-id>', 'id of the service; see the column ID of `constellation services`')
    .option('--json', JSON_HELP)
  return command.action(async (id: string) => {
    const options = command.optsWithGlobals() as ClientOptions
    if (id === '') throw new CliError('CLI_USAGE', 'the id must not be empty')
    const api = await connect(options, io)
    await api.expect(`/v1/agent/service/deregister/${encodeKey(id)}`, { method: 'PUT' })
    print(io, options, 'deregistered', [id])
  })
}

interface Source {
  /** Its name in messages. */
  readonly what: string
  readonly definition: AnswerFields
}

/** Reads all files before anything is registered, so that a mistake in the last one leaves nothing half done. */
async function fromFiles(files: readonly string[], io: CliIo): Promise<readonly Source[]> {
  const { registrationBody } = await import('../../service-files/definition.ts')
  const sources: Source[] = []
  for (const file of files) {
    const name = inputName(file)
    const text = inputText(await readInput(file, io, FILE_BYTES_MAX), file)
    try {
      refuseHcl(name)
      for (const each of readDefinitions(text))
        sources.push({ what: name, definition: registrationBody(each) })
    } catch (error) {
      throw new CliError('CLI_FAILED', `${name}: ${(error as Error).message}`, { cause: error })
    }
  }
  return sources
}

async function register(
  api: ApiClient,
  what: string,
  definition: AnswerFields,
  { replaceExistingChecks }: RegisterOptions,
): Promise<string> {
  const query = { 'replace-existing-checks': replaceExistingChecks }
  const response = await api.send('/v1/agent/service/register', { method: 'PUT', query, json: definition })
  const id = textField(definition, 'id') || textField(definition, 'name') || 'no name'
  if (response.status !== 200) {
    const refusal = api.refusal(response)
    throw new CliError('CLI_FAILED', `${what}, ${id}: ${refusal.message}`, { cause: refusal })
  }
  return id
}

function textField(definition: AnswerFields, name: string): string {
  const [, value] = Object.entries(definition).find(([field]) => field.toLowerCase() === name) ?? []
  return typeof value === 'string' ? value : ''
}

function print(
  io: CliIo,
  { json }: ClientOptions,
  verb: 'registered' | 'deregistered',
  ids: readonly string[],
): void {
  if (json === true) io.writeJson({ [verb]: ids })
  else for (const id of ids) io.print(`${verb}: ${id}`)
}
