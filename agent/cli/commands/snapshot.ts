import { type Command, Option } from 'commander'
import type { RestoreReport } from '../../cluster/snapshot/plan.ts'
import { type ClientOptions, clientCommand, connect, newCommand } from '../client-command.ts'
import { helpNotes } from '../help/notes.ts'
import type { CliIo } from '../io.ts'
import { cell, renderTable } from '../table.ts'
import type { CheckedFile, RestoreFlags, SaveFlags } from '../transfer/snapshot-files.ts'

/** `constellation snapshot`: backups of all keys. */
export function snapshotCommand(io: CliIo): Command {
  return newCommand(
    'snapshot',
    'Save all keys to a file, inspect such a file, and restore the keys from it.',
    ['constellation snapshot save keys.tgz', 'constellation snapshot restore keys.tgz'],
  )
    .addCommand(saveCommand(io))
    .addCommand(restoreCommand(io))
    .addCommand(inspectCommand(io))
}

function saveCommand(io: CliIo): Command {
  return clientCommand('save', 'Save all keys with their values and flags to a file.', [
    'constellation snapshot save keys.tgz',
    'constellation snapshot save --force /var/backups/keys.tgz',
    'constellation snapshot save --stale keys.tgz      # what the node has, also without a leader',
    'constellation snapshot save --recipient "$(age-keygen -y key.txt)" keys.tgz.age',
  ])
    .argument('<file>', 'file to write, readable by its owner only')
    .option('--force', 'replace the file if it exists')
    .option('--stale', 'do not ask the leader; the keys may be out of date')
    .option(
      '--recipient <public-key>',
      'encrypt the file with age for this key; repeatable',
      (key: string, others: readonly string[] = []) => [...others, key],
    )
    .option('--json', 'print what the snapshot holds as JSON')
    .action(async (file: string, options: ClientOptions & SaveFlags) => {
      const { saveFile } = await import('../transfer/snapshot-files.ts')
      show(io, options, await saveFile(await connect(options, io), file, options), `saved: ${file}`)
    })
}

function restoreCommand(io: CliIo): Command {
  return clientCommand('restore', 'Replace all keys of the cluster by those of a file, at once.', [
    'constellation snapshot restore keys.tgz',
    'constellation snapshot restore --http-addr 10.0.0.2:8500 keys.tgz',
    'constellation snapshot restore --settings restore --access restore --old-key-file old.key keys.tgz',
    'constellation snapshot restore --identity-file key.txt keys.tgz.age',
  ])
    .argument('<file>', 'file that `snapshot save` or the schedule wrote')
    .addOption(choice('--settings', 'keep the settings of the cluster, or restore those of the file'))
    .addOption(choice('--access', 'the same for tokens, policies and roles'))
    .addOption(choice('--tls-root', 'the same for the certificate authority'))
    .addOption(
      choice(
        '--secrets',
        'the same for certificates, secrets and the files of projects (default: add those that the cluster lacks)',
      ),
    )
    .option(
      '--old-key-file <file>',
      'cluster key from the time of the snapshot; only opens its TLS root, certificates, secrets and projects',
    )
    .addOption(identityOption())
    .option('--json', 'print what the snapshot holds, and what came back, as JSON')
    .addHelpText(
      'after',
      helpNotes(
        '\nKeys that are not in the file are deleted. Sessions and locks stay as they are: a locked key keeps its\nholder. Revoked hosts stay revoked. If a choice is needed, nothing changes and the flag is named.',
      ),
    )
    .action((file: string, options: ClientOptions & RestoreFlags) => runFileRestore(io, file, options))
}

/** `snapshot restore FILE`. */
export async function runFileRestore(
  io: CliIo,
  file: string,
  options: ClientOptions & RestoreFlags,
): Promise<void> {
  const { restoreFile } = await import('../transfer/snapshot-files.ts')
  const { checked, report } = await restoreFile(await connect(options, io), file, options)
  show(io, options, checked, `restored: ${file}`, report)
  for (const warning of report?.warnings ?? []) io.note(`warning: ${warning}`)
  if (report === null)
    io.note(
      'warning: the agent runs an older release, which may have left out tokens, the TLS root and autopilot',
    )
}

function choice(flag: string, description: string): Option {
  return new Option(`${flag} <choice>`, description).choices(['keep', 'restore'])
}

function identityOption(): Option {
  return new Option('--identity-file <file>', 'file of age-keygen, which opens an encrypted snapshot file')
}

function inspectCommand(io: CliIo): Command {
  return newCommand('inspect', 'Check a snapshot file and print what it holds. Needs no agent.', [
    'constellation snapshot inspect keys.tgz',
    'constellation snapshot inspect --json keys.tgz | jq .keys',
  ])
    .argument('<file>', 'file that `snapshot save` or the schedule wrote')
    .addOption(identityOption())
    .option('--json', 'print it as JSON')
    .action(async (file: string, options: { json?: boolean; identityFile?: string }) => {
      const { inspectFile } = await import('../transfer/snapshot-files.ts')
      show(io, options, await inspectFile(file, options.identityFile), null)
    })
}

/**
 * Prints what an archive contains, below `sentence` if there is one. The archive has been checked, so its checksums are
 * right.
 */
function show(
  io: CliIo,
  options: { readonly json?: boolean },
  { meta, stateBytes, fileBytes, holds }: CheckedFile,
  sentence: string | null,
  report: RestoreReport | null = null,
): void {
  const { index, term, created, cluster, clusterId, node, keys } = meta
  const fields = {
    index,
    term,
    created,
    cluster,
    clusterId,
    node,
    keys,
    bytes: stateBytes,
    fileBytes,
    holds,
    checksum: 'ok',
  }
  if (options.json === true) {
    io.writeJson({ ...fields, ...report })
    return
  }
  if (sentence !== null) io.print(sentence)
  const labels: Readonly<Record<string, string>> = { clusterId: 'cluster id', fileBytes: 'file bytes' }
  for (const [name, value] of Object.entries({ ...fields, holds: Object.keys(holds).sort().join(', ') })) {
    io.print(`${`${labels[name] ?? name}:`.padEnd(12)}${cell(value)}`)
  }
  if (report !== null) io.print(reportLines(report))
}

/** Shows what a restore has made of each part. */
export function reportLines(report: RestoreReport): readonly string[] {
  const rows = report.parts.map(({ part, outcome, detail }) => [part, outcome, cell(detail)])
  return [
    '',
    ...renderTable(['PART', 'OUTCOME', 'DETAIL'], rows, ''),
    '',
    `in no snapshot: ${report.neverSaved.join('; ')}`,
  ]
}
