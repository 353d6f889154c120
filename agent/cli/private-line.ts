import { networkInterfaces } from 'node:os'
import { isLoopback } from '../config/host-port.ts'
import type { ApiClient } from './api-client.ts'
import { type ClientOptions, connect } from './client-command.ts'
import { CliError } from './errors.ts'
import type { CliIo } from './io.ts'

/**
 * As `connect`, for what nobody on the way may read.
 * @param what it is, in the plural, such as `private keys`
 * @throws CliError `CLI_FAILED` before anything is sent, if it would cross a network in clear text
 */
export async function connectPrivately(options: ClientOptions, io: CliIo, what: string): Promise<ApiClient> {
  const api = await connect(options, io)
  if (api.isEncrypted || isLoopback(api.host) || isOwnAddress(api.host)) return api
  throw new CliError(
    'CLI_FAILED',
    `${what} must not cross the network in clear text, and ${api.address} is no address of this host`,
    { remedy: `run this on the agent's host, or use its HTTPS with --ca-file, or --ssh` },
  )
}

function isOwnAddress(host: string): boolean {
  return Object.values(networkInterfaces()).some((entries) =>
    entries?.some(({ address }) => address === host),
  )
}
