import { type Command, InvalidArgumentError, Option } from 'commander'
import { shellCommands } from '../../../providers/compose/shell-words.ts'
import { duration, nonEmpty } from '../../cli/argument-values.ts'
import { type ClientOptions, clientCommand } from '../../cli/client-command.ts'
import { CliError } from '../../cli/errors.ts'
import { helpNotes } from '../../cli/help/notes.ts'
import type { CliIo } from '../../cli/io.ts'

const EXAMPLES = {
  nginx: async () => (await import('./examples/nginx.ts')).NGINX,
  haproxy: async () => (await import('./examples/haproxy.ts')).HAPROXY,
  caddy: async () => (await import('./examples/caddy.ts')).CADDY,
}
const MAX_WAIT_MS = 5000

interface Options extends ClientOptions {
  readonly out?: string
  readonly once?: boolean
  readonly dryRun?: boolean
  readonly check?: readonly string[]
  readonly includedBy?: string
  readonly mode?: number
  readonly minWait: number
  readonly maxWait?: number
  readonly timeout: number
  readonly example?: keyof typeof EXAMPLES
}

const HELP = `
A template is Liquid, with services, nodes, this_node, leases, keys, keys_below and secrets:
  {% for instance in services["web"].instances %}
    server {{ instance.endpoint }};
  {% endfor %}
  {{ keys["app/workers"] | default: 4 }}   {{ secrets["db-password"] | json }}
Text with spaces, quotes and the like needs a filter: nginx, haproxy, caddy, shell, json, identifier or raw.

After a mistake, a failed read or a failed check the old file stays; if the command fails it comes back. SIGHUP, or saving the
template, renders again. Exit codes: 0 done, 1 failed, 64 usage, 75 the agent is not ready or another process writes the file.`

/** `constellation template`. */
export function templateCommand(io: CliIo): Command {
  const command = clientCommand(
    'template',
    'Write a file from a template and from services, nodes, keys, leases and secrets. Keep it current until Ctrl-C, and run a ' +
      'command after each change.',
    [
      'constellation template --example nginx > sites.liquid',
      'constellation template sites.liquid --dry-run',
      "constellation template sites.liquid --out /etc/nginx/conf.d/sites.conf --check 'nginx -t -c {}' --included-by /etc/nginx/nginx.conf -- nginx -s reload",
      'constellation template app.liquid --out app.env --once',
    ],
  )
  return command
    .argument('[file]', 'the template')
    .argument('[command...]', 'program and arguments to run after each change, after --')
    .option('--out <file>', 'file to write; a link is followed', nonEmpty)
    .option('--once', 'write once and end')
    .option('--dry-run', 'print the result, with placeholders for secrets; write and run nothing')
    .option(
      '--check <command>',
      'must accept the new file before it replaces the old; {} is its path',
      checkWords,
    )
    .option(
      '--included-by <file>',
      'main configuration of nginx or Caddy; {} is then a copy of it that includes the new file',
      nonEmpty,
    )
    .option(
      '--mode <octal>',
      'mode of the file (default: 600 with a secret, else that of the old file, else 644)',
      mode,
    )
    .addOption(
      waitOption('--min-wait <duration>', 'write when nothing has changed for this long', '0s').default(
        500,
        '500ms',
      ),
    )
    .addOption(
      waitOption('--max-wait <duration>', 'write at the latest this long after a change (default: 5s)', '0s'),
    )
    .addOption(
      waitOption('--timeout <duration>', 'time limit of the check and of the command', '100ms').default(
        30_000,
        '30s',
      ),
    )
    .addOption(
      new Option('--example <name>', 'print a template that comes with this program').choices(
        Object.keys(EXAMPLES),
      ),
    )
    .addHelpText('after', helpNotes(HELP))
    .action((file: string | undefined, argv: readonly string[], options: Options) =>
      run(file, argv, options, io),
    )
}

async function run(
  file: string | undefined,
  command: readonly string[],
  options: Options,
  io: CliIo,
): Promise<void> {
  const { out, example, check = [], includedBy = null, mode = null, minWait: minWaitMs } = options
  const { maxWait: maxWaitMs = Math.max(MAX_WAIT_MS, minWaitMs) } = options
  if (example !== undefined) {
    if (file !== undefined || out !== undefined)
      throw usage('--example only prints; save it with `> FILE`, then name that file')
    return io.write(await EXAMPLES[example]())
  }
  if (file === undefined) throw usage('name a template; `constellation template --example nginx` prints one')
  if (includedBy !== null && check.length === 0)
    throw usage("--included-by needs a check, such as --check 'nginx -t -c {}'")
  if (maxWaitMs < minWaitMs) throw usage('--max-wait is shorter than --min-wait; lower that too')
  const { printTemplate, writeTemplate } = await import('./run.ts')
  if (options.dryRun === true) return printTemplate(file, options, io)
  if (out === undefined) throw usage('name the file to write with --out, or print the result with --dry-run')
  const install = { out, mode, check, includedBy, command, env: io.env, timeoutMs: options.timeout }
  await writeTemplate(
    file,
    { ...options, install, follow: options.once ? null : { minWaitMs, maxWaitMs } },
    io,
  )
}

function waitOption(flags: string, description: string, min: string): Option {
  return new Option(flags, description).argParser(duration(min, '10m'))
}

function checkWords(line: string): readonly string[] {
  const [only, ...others] = shellCommands(line) ?? []
  const unquoted = line.replace(/'[^']*'|"(?:[^"\\]|\\.)*"|\\./gs, '')
  if (only === undefined || others.length > 0 || /[<>|&;]/.test(unquoted))
    throw new InvalidArgumentError(
      'It must be one program with its arguments. No shell reads it, so put anything more into a script.',
    )
  // `nginx -t` alone would pass every time, because it looks at the old file.
  if (!only.words.some((word) => word.includes('{}')))
    throw new InvalidArgumentError(
      "It needs {} for the path of the new file, as in 'haproxy -c -f {}', or 'nginx -t -c {}' with --included-by.",
    )
  return only.words
}

function mode(text: string): number {
  if (!/^0?[0-7]{3}$/.test(text))
    throw new InvalidArgumentError('It must be three octal digits, such as 640.')
  return Number.parseInt(text, 8)
}

function usage(message: string): CliError {
  return new CliError('CLI_USAGE', message)
}
