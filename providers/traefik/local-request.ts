import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

/** The ports on which the Traefik of a host accepts visitors. */
export interface EntryPorts {
  readonly http: number
  readonly https: number
}

export const DEFAULT_ENTRY_PORTS: EntryPorts = { http: 80, https: 443 }

/**
 * Returns the options that send an `httpRequest` for a URL to the Traefik of this host or of `address`, whatever DNS says. The certificate is not
 * verified, because that of a new name may still be on order, so the request must carry nothing secret.
 */
export function viaLocalTraefik(
  url: string,
  ports: EntryPorts = DEFAULT_ENTRY_PORTS,
  address = '127.0.0.1',
): { headers: { host: string }; connection: { createConnection: () => Socket } } {
  const { protocol, hostname, host } = new URL(url)
  const tls = { rejectUnauthorized: false, ...(/[a-z]/.test(hostname) && { servername: hostname }) }
  const createConnection = () =>
    protocol === 'https:' ? connectTls(ports.https, address, tls) : connect(ports.http, address)
  return { headers: { host }, connection: { createConnection } }
}

/** Tells whether an HTTP status is one with which Traefik reports that it cannot reach the application. */
export function isGatewayError(status: number): boolean {
  return status >= 502 && status <= 504
}
