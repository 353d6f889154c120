/* Lists what a checkout offers to its users, so that a later release can be compared with it. */

import { join } from 'node:path'
import type { Command } from 'commander'

/** The names that each subject has, such as the flags of `command kv put` or the fields of `route GET /api/v1/nodes`. */
export type Offered = Record<string, string[]>

/** Starts an agent of the checkout on loopback, and reads its commands, settings, findings, metrics and OpenAPI document. */
export async function offeredBy(root: string): Promise<Offered> {
  const load = (path: string) => import(join(root, path))
  const { FEATURES } = await load('agent/features/all.ts')
  const { buildProgram, commandTablesOf } = await load('agent/run-cli.ts')
  const { CliIo } = await load('agent/cli/io.ts')
  const { schemaOf } = await load('agent/config/schema.ts')
  const { openApi, metrics } = await (await load('scripts/reference/sample-agent.ts')).sampleAgent()
  const tables = commandTablesOf(FEATURES)
  const entries: [string, string[]][] = [
    ...commandsOf(buildProgram(FEATURES, new CliIo(process, tables)), 'command'),
    ['settings', [...schemaOf(tables).settings].map(([key]) => key)],
    ['findings', [...tables.codes.keys()]],
    ...metrics
      .filter(({ name }) => name.startsWith('constellation_'))
      .map(({ name, labelNames = [] }) => [`metric ${name}`, labelNames]),
    ...routesOf(openApi),
  ]
  return Object.fromEntries(entries.map(([subject, names]) => [subject, [...new Set(names)].sort()]))
}

/** Returns a line for each subject and each name of `before` that `now` lacks. */
export function withdrawn(before: Offered, now: Offered): string[] {
  return Object.entries(before).flatMap(([subject, names]) =>
    subject in now
      ? names.filter((name) => !now[subject].includes(name)).map((name) => `${subject}: ${name}`)
      : subject,
  )
}

function commandsOf(command: Command, above: string): [string, string[]][] {
  const flags = command.options.flatMap(({ short, long, argChoices = [] }) =>
    [short ?? [], long ?? [], argChoices.map((choice) => `${long}=${choice}`)].flat(),
  )
  const operands = command.registeredArguments.map((_, at) => `argument ${at + 1}`)
  return [command.name(), ...command.aliases()].flatMap((name) => [
    [`${above} ${name}`, [...flags, ...operands]],
    ...command.commands.flatMap((below) => commandsOf(below, `${above} ${name}`)),
  ])
}

function routesOf({ paths }): [string, string[]][] {
  const fieldsIn = (message, path: string): string[] =>
    Object.values(message?.content ?? {}).flatMap(({ schema }) => fieldsOf(schema, path))
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, { parameters = [], requestBody, responses }]) => [
      `route ${method.toUpperCase()} ${path.replaceAll(/\{[^}]*\}/g, '{}')}`,
      [
        ...parameters.flatMap((each) => (each.in === 'path' ? [] : `${each.in} ${each.name}`)),
        ...fieldsIn(requestBody, 'body'),
        ...Object.entries(responses).flatMap(([status, answer]) =>
          status.startsWith('2') ? fieldsIn(answer, status) : [],
        ),
      ],
    ]),
  )
}

/** Returns the leaves of a JSON schema with their types, such as `200.nodes[].name:string`. */
function fieldsOf(schema, path: string): string[] {
  if (typeof schema !== 'object') return []
  const {
    type = 'any',
    properties = {},
    patternProperties = {},
    additionalProperties,
    items = [],
    anyOf = [],
    oneOf = [],
    allOf = [],
  } = schema
  const inner = [
    ...Object.entries(properties).flatMap(([name, each]) => fieldsOf(each, `${path}.${name}`)),
    ...[...Object.values(patternProperties), additionalProperties].flatMap((each) =>
      fieldsOf(each, `${path}.*`),
    ),
    ...[items].flat().flatMap((each) => fieldsOf(each, `${path}[]`)),
    ...[...anyOf, ...oneOf, ...allOf].flatMap((each) => fieldsOf(each, path)),
  ]
  return inner.length > 0 ? inner : [type].flat().map((each) => `${path}:${each}`)
}
