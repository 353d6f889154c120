import { type Command, InvalidArgumentError, Option } from 'commander'
import { duration, nonEmpty, repeated } from '../../../cli/argument-values.ts'
import { type ClientOptions, clientCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { AddOptions } from './add.ts'
import type { SourceRemoveOptions } from './changes.ts'
import type { DiffOptions } from './show.ts'
import type { SourceWatchOptions } from './watch.ts'

const JSON_OPTION = ['--json', 'print JSON'] as const
const DETACH_OPTION = ['-d, --detach', 'do not wait'] as const
const EXIT_CODES =
  'It waits for the hosts, and exits with 1 if the fetch or a host fails, or with 75 if it is not done.'
const changes = () => import('./changes.ts')
const show = () => import('./show.ts')

/** `files list`. */
export function listCommand(io: CliIo): Command {
  return clientCommand('list', 'List the sources, or show one with what each host has of it.', [
    'constellation files list',
    'constellation files list site',
  ])
    .argument('[source]', 'show this one', nonEmpty)
    .option(...JSON_OPTION)
    .action(async (name: string | undefined, options: ClientOptions) =>
      (await show()).runList(io, name, options),
    )
}

/** `files add`. */
export function addCommand(io: CliIo): Command {
  const description = `Have the cluster follow a git repository, a file or archive on a web server, objects in S3, or an OCI artifact. The URL tells which; a repository that does not end in .git may need --git. ${EXIT_CODES}`
  return about('add', description, [
    'site https://github.com/me/site --ref main --path public',
    'config git@git.example.com:ops/config.git --secret deploy_key',
    'blocklist https://example.com/hosts.txt --every 6h',
    "app https://example.com/app-1.2.tar.gz --path '*' --every never",
    'assets s3://bucket/web/ --user AKIA123 --secret s3_key --region eu-west-1',
    'docs oci://ghcr.io/me/docs:v1 --path public',
    'site https://github.com/me/site --ref v2 --replace',
  ])
    .summary('Follow a git repository, a file or an archive, objects in S3, or an OCI artifact.')
    .argument('<url>', 'where the files are, without a password')
    .option('--every <duration>', 'time between two fetches, or "never" (default: 1m)', every)
    .option(
      '--secret <secret>',
      'secret with the password, token, private key or secret access key',
      nonEmpty,
    )
    .option('--user <user>', 'user for that secret, or the id of the access key', nonEmpty)
    .option('--ca <file>', "certificates to trust for the server, in place of the system's", nonEmpty)
    .option('--git', 'the URL is a git repository')
    .option('--ref <ref>', 'git: branch, tag or commit (default: the default branch)', nonEmpty)
    .option(
      '--path <folder>',
      'git, archive, artifact: take only this folder; in an archive * is its only one',
      nonEmpty,
    )
    .option(
      '--host-key <host-key>',
      'ssh: the key of the server, its SHA256: fingerprint, or a file with keys (default: from known_hosts); repeatable',
      repeated,
    )
    .option('--sha256 <hex>', 'file, archive: refuse a download with another checksum', nonEmpty)
    .option('--unpack', 'it is an archive, whatever its name')
    .option('--no-unpack', 'keep an archive as one file')
    .option('--endpoint <url>', "S3: the server, unless it is Amazon's", nonEmpty)
    .option('--region <region>', 'S3: the region (default: us-east-1)', nonEmpty)
    .option('--replace', 'change a source that exists; flags that are left out get their defaults')
    .option(...DETACH_OPTION)
    .option(...JSON_OPTION)
    .action(async (name: string, url: string, options: AddOptions) =>
      (await import('./add.ts')).runAdd(io, name, url, options),
    )
}

/** `files fetch`, `history`, `diff`, `rollback` and `remove`. */
export function managingCommands(io: CliIo): readonly Command[] {
  const fetch = about('fetch', `Fetch a source now. ${EXIT_CODES}`, ['site'])
    .option(...DETACH_OPTION)
    .action(async (name: string, options: SourceWatchOptions) =>
      (await changes()).runFetch(io, name, options),
    )
  const history = about('history', 'List the revisions that are kept.', ['site']).action(
    async (name: string, options: ClientOptions) => (await show()).runHistory(io, name, options),
  )
  const diff = about(
    'diff',
    'List the paths that two revisions, or a host, differ in. Without revisions it shows the last change.',
    ['site', 'site 3f9c2ab 81d0e77', 'site --host n2'],
  )
    .argument('[from-revision]', 'beginning of an id or a commit (default: the one before)', nonEmpty)
    .argument('[to-revision]', 'the same (default: the current one)', nonEmpty)
    .option('--host <node>', 'what this host lacks, and what was changed by hand in its folders', nonEmpty)
    .addOption(
      new Option('--limit <count>', 'list at most so many paths, up to 10000').argParser(limit).default(200),
    )
    .action(async (name: string, from: string | undefined, to: string | undefined, options: DiffOptions) =>
      (await show()).runDiff(io, name, from, to, options),
    )
  const rollback = about(
    'rollback',
    'Go back to an earlier revision. It stays until the origin changes or somebody pushes. After a rollback, the next one must name its revision. It waits for the hosts, and exits with 1 if one fails, or with 75 if it is not done.',
    ['site', 'site 3f9c2ab'],
  )
    .argument('[revision]', 'beginning of an id or a commit (default: the one before)', nonEmpty)
    .option(...DETACH_OPTION)
    .action(async (name: string, revision: string | undefined, options: SourceWatchOptions) =>
      (await changes()).runRollback(io, name, revision, options),
    )
  const remove = about(
    'remove',
    'Remove a source and its history. The folders of `files sync` stay as they are. It asks first for a pushed source, which cannot be fetched again.',
    ['site', 'uploads --yes'],
  )
    .option('-y, --yes', 'do not ask first')
    .action(async (name: string, options: SourceRemoveOptions) =>
      (await changes()).runRemove(io, name, options),
    )
  return [fetch, history, diff, rollback, remove].map((command) => command.option(...JSON_OPTION))
}

/** A command about one source. Each example is what follows the verb. */
function about(verb: string, description: string, examples: readonly string[]): Command {
  const sudo = verb === 'history' || verb === 'diff' ? '' : 'sudo '
  const lines = examples.map((example) => `${sudo}constellation files ${verb} ${example}`)
  return clientCommand(verb, description, lines)
    .summary(description.replace(/(?<=\.) .*/, ''))
    .argument('<source>', 'its name', nonEmpty)
}

function every(value: string): number | 'never' {
  if (value === 'never') return value
  try {
    return Math.round(duration('1s', '720h')(value))
  } catch {
    throw new InvalidArgumentError('It must be a duration 1s-720h, such as 5m or 24h, or "never".')
  }
}

function limit(value: string): number {
  if (/^\d{1,5}$/.test(value) && Number(value) <= 10_000) return Number(value)
  throw new InvalidArgumentError('It must be a whole number 0-10000.')
}
