import { access, constants } from 'node:fs/promises'
import { dirname } from 'node:path'
import { type Command, Option } from 'commander'
import { visible } from '../../../runtime/visible-text.ts'
import { untilSignal } from '../../process/signals.ts'
import { duration, nonEmpty } from '../argument-values.ts'
import { type ClientOptions, clientCommand, connect } from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { paragraphs } from '../table.ts'

const PRIVACY = [
  'Left out: values of keys, cluster keys, tokens, the environment, tags, values of labels, output of checks.',
  'Inside: names of nodes, services and keys, addresses, domains and paths. Read it before you publish it.',
]

interface DebugOptions extends ClientOptions {
  readonly output?: string
  /** Milliseconds. */
  readonly interval: number
  /** Milliseconds. */
  readonly profile?: number
}

/** `constellation debug`: one archive for a bug report. */
export function debugCommand(io: CliIo): Command {
  return clientCommand(
    'debug',
    'Pack what a bug report needs, from all nodes that answer. That is their configuration, status, metrics and log, and the ' +
      'names and sizes of the keys, without values, cluster keys and tokens.',
    [
      'constellation debug',
      'constellation debug --interval 5s --output report.tar.gz',
      'constellation debug --profile 10s',
    ],
  )
    .option('-o, --output <file>', 'file to write (default: constellation-debug-TIME.tar.gz)', nonEmpty)
    .addOption(
      new Option('--interval <duration>', 'time between the two readings of the metrics')
        .argParser(duration('0s', '1h'))
        .default(30_000, '30s'),
    )
    .option(
      '--profile <duration>',
      'add a CPU profile of the agent that is asked, up to 1m',
      duration('100ms', '1m'),
    )
    .action((options: DebugOptions) => untilSignal(({ signal }) => pack(io, options, signal)))
}

async function pack(io: CliIo, options: DebugOptions, signal: AbortSignal): Promise<void> {
  const { exists, replaceFile } = await import('../../../runtime/atomic-file.ts')
  const { DebugArchive } = await import('../debug/archive.ts')
  const { DebugCollector } = await import('../debug/collector.ts')
  const file =
    options.output ?? `constellation-debug-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.tar.gz`
  const refuse = ({ message }: { readonly message: string }): never => {
    throw new CliError('CLI_FAILED', `cannot write ${file}: ${message}`, {
      remedy: 'name another file with --output',
    })
  }
  await access(dirname(file), constants.W_OK).catch(refuse)
  if (await exists(file).catch(refuse)) refuse({ message: 'it exists' })
  const archive = new DebugArchive()
  const collector = new DebugCollector({ api: await connect(options, io), archive, io, signal })
  await collector.collect(options.interval, options.profile)
  const contents = paragraphs([
    archive.contents(),
    collector.missing.map((line) => `missing from ${line}`),
    PRIVACY,
  ])
  archive.add('contents.txt', `${contents.map(visible).join('\n')}\n`)
  io.print(contents)
  const bytes = await replaceFile(file, archive.bytes()).catch(refuse)
  io.print(`wrote ${file} (${bytes} bytes)`)
}
