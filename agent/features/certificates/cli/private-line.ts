import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { isLoopback } from '../../../config/host-port.ts'
import { isInBridge, isOnHost } from '../../traefik/poller.ts'

/** As `connect`, for keys and secrets. @throws CliError `CLI_FAILED` before anything is sent, if it would cross a network in clear text */
export async function connectPrivately(options: ClientOptions, io: CliIo): Promise<ApiClient> {
  const api = await connect(options, io)
  const { host } = api
  if (api.isEncrypted || isLoopback(host) || (isOnHost(host) && !isInBridge(host))) return api
  throw new CliError(
    'CLI_FAILED',
    `private keys must not cross the network in clear text, and ${api.address} is no address of this host; run this on the agent's host, or use its HTTPS with --ca-file`,
  )
}
