import { TLSSocket } from 'node:tls'
import type { FastifyRequest } from 'fastify'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { UI_NAME, UNTRUSTED_HEADER } from '../../../providers/traefik/targets/own-objects.ts'
import type { Additions } from '../../../providers/traefik/view/additions.ts'
import type { Finding } from '../../findings/finding.ts'
import { checksTokens } from '../../http/base/untrusted.ts'
import { finding } from './findings/codes.ts'
import { isLocal } from './poller.ts'
import type { TraefikConfig } from './settings.ts'

/** Above the routers of services, and below those for the challenges of a certificate authority. */
const PRIORITY = 2 ** 31 - 1002

/**
 * The objects that serve the web UI at `providers.traefik.ui_host`, for the Traefik that sent this poll; null if it gets none. Only
 * a Traefik on this host gets them, so tokens cross no network in clear text. They lead to the address that it has just polled.
 */
export function uiRouteFor(
  request: FastifyRequest,
  { uiHost, entryPoints }: Pick<TraefikConfig, 'uiHost' | 'entryPoints'>,
): Additions['routes'] {
  const { socket } = request.raw
  const { localAddress, localPort } = socket
  if (uiHost === null || localAddress === undefined || localPort === undefined) return null
  if (!checksTokens(request) || !isLocal(request)) return null
  const isEncrypted = socket instanceof TLSSocket
  const address = formatHostPort({ host: localAddress.replace(/^::ffff:/, ''), port: localPort })
  const servers = [{ url: `${isEncrypted ? 'https' : 'http'}://${address}` }]
  const router = {
    rule: `Host(\`${uiHost}\`)`,
    entryPoints: entryPoints.length > 0 ? [...entryPoints] : ['websecure'],
    tls: {},
    priority: PRIORITY,
    middlewares: [UI_NAME],
    service: UI_NAME,
  }
  const value = {
    routers: { [UI_NAME]: router },
    middlewares: { [UI_NAME]: { headers: { customRequestHeaders: { [UNTRUSTED_HEADER]: '1' } } } },
    services: { [UI_NAME]: { loadBalancer: { servers, serversTransport: UI_NAME } } },
    // The connection does not leave this host, and the document cannot know where Traefik keeps the root of the agent's certificate.
    serversTransports: { [UI_NAME]: { insecureSkipVerify: isEncrypted } },
  }
  return { tag: JSON.stringify(value), value }
}

/** Says that `providers.traefik.ui_host` has no effect, while that is so. */
export function uiFindings({ uiHost }: TraefikConfig, isAccessOff: boolean): readonly Finding[] {
  if (uiHost === null || !isAccessOff) return []
  return [
    finding('ui-needs-access', {
      node: null,
      seen: `the web UI is not served at ${uiHost}, because access control is off`,
    }),
  ]
}
