import type { Command } from 'commander'
import {
  type ClientOptions,
  clientCommand,
  connect,
  newCommand,
  printAnswer,
  printBody,
  record,
} from '../client-command.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { cell } from '../table.ts'

const SAVE_ROOT = 'constellation tls ca > /etc/traefik/constellation-ca.pem'

/** `constellation tls`: the certificate of a node, and the authority of the cluster. */
export function tlsCommand(io: CliIo): Command {
  const status = clientCommand('status', 'Show the certificate that the agent serves.', [
    'constellation tls status',
  ])
    .option('--json', 'print the API response as JSON')
    .action((options: ClientOptions) => printAnswer(io, options, '/api/v1/tls', statusText))
  const ca = clientCommand('ca', 'Print the root certificate of the cluster, for clients to trust.', [
    SAVE_ROOT,
  ]).action(async (options: ClientOptions) =>
    printBody(io, await (await connect(options, io)).expect('/api/v1/tls/ca')),
  )
  const rotate = clientCommand(
    'rotate',
    'Replace the certificate authority of the cluster, and print the new root.',
    ['constellation tls rotate --force > ca.pem'],
  )
    .option('--force', 'accept that clients cannot connect until they have the new root')
    .action(async (options: ClientOptions & { readonly force?: boolean }) => {
      if (options.force !== true) {
        throw new CliError('CLI_USAGE', 'clients cannot connect until they have the new root', {
          remedy: 'add --force to go on',
        })
      }
      printBody(io, await (await connect(options, io)).expect('/api/v1/tls/rotate', { method: 'PUT' }))
    })
  return newCommand('tls', 'Certificates of the HTTP API.', ['constellation tls status', SAVE_ROOT])
    .addCommand(status)
    .addCommand(ca)
    .addCommand(rotate)
}

function statusText(answer: unknown): string | readonly string[] {
  const { source, address, certificate, problem } = record(answer)
  if (source === 'off') return 'TLS is off on this node; tls.auto or tls.cert_file switches it on'
  const { subject, issuer, names, notAfter: expires, fingerprint } = record(certificate)
  const rows = Object.entries({ address, source, subject, issuer, names, expires, fingerprint, problem })
  return rows.filter(([, value]) => value).map(([name, value]) => `${name.padEnd(13)}${cell(value)}`)
}
