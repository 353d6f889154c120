import { Argument, type Command } from 'commander'
import { type ClientOptions, connect, records } from '../client-command.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'
import { unconfirmedNotes } from './absent-members.ts'
import { accessSubcommand, call, show } from './calls.ts'

/** `constellation access nodes|assign|restrict`: the tokens that the nodes use themselves. */
export function nodeCommands(io: CliIo): readonly Command[] {
  return [
    accessSubcommand(
      'nodes',
      'Show which tokens the nodes use in place of the built-in ones.',
      'nodes',
    ).action((options: ClientOptions) => ask(io, options, '')),
    accessSubcommand(
      'assign',
      'Make a node use a token of its own.',
      'assign n2 agent ACCESSOR',
      'assign n2 dns',
    )
      .argument('<node>', 'name of the node')
      .addArgument(
        new Argument(
          '<purpose>',
          'for the services it announces, its DNS answers, or requests without a token',
        ).choices(['agent', 'dns', 'default']),
      )
      .argument('[accessor]', 'the token; without it: the built-in one')
      .action((node: string, purpose: string, accessor: string | undefined, options: ClientOptions) =>
        ask(io, options, '/assign', { node, purpose, accessor }),
      ),
    accessSubcommand(
      'restrict',
      'Let each node announce only the services that its agent token may register.',
      'restrict on',
    )
      .addArgument(new Argument('<state>', 'whether services are restricted').choices(['on', 'off']))
      .option('--force', 'do it even if services would leave the catalog')
      .action((state: string, options: ClientOptions & { readonly force?: boolean }) =>
        ask(io, options, '/restrict', { services: state === 'on', force: options.force }),
      ),
  ]
}

async function ask(io: CliIo, options: ClientOptions, path: string, body?: object): Promise<void> {
  const answer = await call(await connect(options, io), `/api/v1/access${path}`, body)
  const rows = records(answer.assignments).map(({ node, purpose, accessor }) =>
    [node, purpose, accessor].map(cell),
  )
  show(io, options, answer, [
    `Access control is ${answer.enabled ? 'on' : 'off'}. Services are ${answer.restrictsServices ? '' : 'not '}restricted.`,
    ...unconfirmedNotes(answer),
    ...renderTable(['NODE', 'PURPOSE', 'TOKEN'], rows, 'All nodes use the built-in tokens.'),
  ])
}
