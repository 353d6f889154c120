import type { HostPort } from '../../../discovery/host-port.ts'
import { parseHostPort } from '../../config/host-port.ts'
import type { ApiClient } from '../api-client.ts'
import { record } from '../client-command.ts'

const USUAL: HostPort = { host: '127.0.0.1', port: 8600 }
const TIMEOUT_MS = 2_000

/** Asks an agent where it answers DNS. Never rejects: without an answer it is the usual address on this host. */
export async function findDnsServer(api: ApiClient): Promise<HostPort> {
  try {
    const { dns } = record(await api.expectJson('/api/v1/status', { timeoutMs: TIMEOUT_MS }))
    if (typeof dns !== 'string') return USUAL
    const { host, port } = parseHostPort(dns)
    return { host: host === '0.0.0.0' || host === '::' ? api.host : host, port }
  } catch {
    // DNS may work although HTTP listens elsewhere.
    return USUAL
  }
}
