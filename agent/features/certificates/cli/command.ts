import { type Command, Option } from 'commander'
import { duration, nonEmpty, repeated } from '../../../cli/argument-values.ts'
import { type ClientOptions, clientCommand, newCommand } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import type { CheckOptions } from '../health/command.ts'
import type { ExportOptions } from './export.ts'
import type { ImportOptions } from './import.ts'
import type { OrderOptions } from './order.ts'

const JSON_OPTION = ['--json', 'print the result as JSON'] as const

/** `constellation certificates`: the certificates that every Traefik of the cluster serves. */
export function certificatesCommand(io: CliIo): Command {
  return newCommand(
    'certificates',
    'List, import, order and export the certificates that every Traefik of the cluster serves.',
    [
      'constellation certificates list',
      'sudo constellation certificates import /etc/traefik/acme.json',
      'constellation certificates order shop.example.com',
    ],
  )
    .addCommand(listCommand(io), { isDefault: true })
    .addCommand(importCommand(io))
    .addCommand(
      orderCommand(
        io,
        'order',
        'Order certificates for these names, and keep renewing them until `remove`.',
        ['shop.example.com', "'*.example.com' example.com --no-wait"],
      ),
    )
    .addCommand(
      orderCommand(io, 'renew', 'Renew certificates now, or retry a failed order without its pause.', [
        'shop.example.com',
      ]),
    )
    .addCommand(checkCommand(io))
    .addCommand(removeCommand(io))
    .addCommand(exportCommand(io))
}

function listCommand(io: CliIo): Command {
  return clientCommand('list', 'List the certificates and orders, or show those for one name in detail.', [
    'constellation certificates list',
    'constellation certificates list shop.example.com',
    "constellation certificates list --json | jq -r '.certificates[].notAfter'",
  ])
    .argument('[certificate]', 'a host name or an id', nonEmpty)
    .option(...JSON_OPTION)
    .action(async (name: string | undefined, options: ClientOptions) =>
      (await import('./list.ts')).runList(io, name, options),
    )
}

function importCommand(io: CliIo): Command {
  return clientCommand(
    'import',
    "Store certificates with their keys for all hosts, from PEM, DER or Traefik's acme.json. One that is refused replaces nothing and makes the exit code 1; the others are stored.",
    [
      'constellation certificates import fullchain.pem privkey.pem',
      'sudo constellation certificates import /etc/letsencrypt/live --dry-run',
      'sudo constellation certificates import /etc/traefik/acme.json',
      'openssl pkcs12 -in site.pfx -nodes | constellation certificates import -',
    ],
  )
    .argument('<file...>', 'files or folders in any order, or - for standard input', repeated)
    .option('--passphrase-file <file>', 'file whose first line opens encrypted keys')
    .option('--private-ca', 'the issuer that the files lack is the root of a private CA')
    .option('--force', 'also replace a newer or more widely trusted certificate')
    .option('--replace-account', "replace the cluster's ACME account by the one in acme.json")
    .option('--dry-run', 'show what would happen, and store nothing')
    .option(...JSON_OPTION)
    .action(async (paths: readonly string[], options: ImportOptions) =>
      (await import('./import.ts')).runImport(io, paths, options),
    )
}

function orderCommand(
  io: CliIo,
  verb: 'order' | 'renew',
  description: string,
  examples: readonly string[],
): Command {
  return clientCommand(
    verb,
    `${description} Exit code 1 if an attempt fails, 75 if it is not done in time.`,
    examples.map((example) => `constellation certificates ${verb} ${example}`),
  )
    .argument(
      verb === 'order' ? '<host...>' : '<certificate...>',
      verb === 'order' ? 'host names or wildcards' : 'host names or ids',
    )
    .option('--no-wait', 'only ask, and do not wait for the result')
    .addOption(
      new Option('--timeout <duration>', 'how long to wait')
        .argParser(duration('1s', '24h'))
        .default(600_000, '10m'),
    )
    .option(...JSON_OPTION)
    .action(async (names: readonly string[], options: OrderOptions) =>
      (await import('./order.ts')).runOrder(io, verb, names, options),
    )
}

function checkCommand(io: CliIo): Command {
  return clientCommand(
    'check',
    'Show what each host serves for each name and whether it verifies, then try the challenges without ordering. Exits with 1 if something fails.',
    [
      'constellation certificates check',
      "constellation certificates check app.example.com '*.example.com'",
      'constellation certificates check --roots our-ca.pem --no-trial --json',
    ],
  )
    .argument('[certificate...]', 'host names or wildcards (default: all that have or want a certificate)')
    .option('--roots <file>', 'also trust the root certificates in this PEM file')
    .option('--no-trial', 'only look at what is served; this needs no quorum')
    .option(...JSON_OPTION)
    .action(async (names: readonly string[], options: CheckOptions) =>
      (await import('../health/command.ts')).check(io, names, options),
    )
}

function removeCommand(io: CliIo): Command {
  return clientCommand(
    'remove',
    'Remove a certificate and its key from all hosts, and take back its `order`. It is not revoked.',
    [
      'constellation certificates remove old.example.com',
      'constellation certificates remove example.com+3f9c2a7be0',
    ],
  )
    .argument('<certificate>', 'its id, or a name that only it has', nonEmpty)
    .option(...JSON_OPTION)
    .action(async (name: string, options: ClientOptions) =>
      (await import('./remove.ts')).runRemove(io, name, options),
    )
}

function exportCommand(io: CliIo): Command {
  return clientCommand(
    'export',
    'Write the chain and the private key for a name to files, or to standard output. Files that would not change stay untouched.',
    [
      'sudo constellation certificates export mail.example.com --cert-file chain.pem --key-file key.pem -- systemctl reload postfix',
      'sudo constellation certificates export example.com --cert-file both.pem --key-file both.pem',
      'sudo constellation certificates export example.com | openssl x509 -noout -text',
    ],
  )
    .argument('<certificate>', 'a host name or an id', nonEmpty)
    .argument('[command...]', 'after --: a program to run if a file has changed')
    .option('--cert-file <file>', 'where the chain goes', nonEmpty)
    .option('--key-file <file>', 'where the key goes; it may be the same file', nonEmpty)
    .option(
      '--secret-file <file>',
      "the agent's certificates.secret_file (default: as its configuration says)",
      nonEmpty,
    )
    .option(
      '--config <file>',
      'configuration of the agent (env CONSTELLATION_CONFIG, default: the installed one)',
      nonEmpty,
    )
    .option(...JSON_OPTION)
    .action(async (name: string, command: readonly string[], options: ExportOptions) =>
      (await import('./export.ts')).runExport(io, name, command, options),
    )
}
