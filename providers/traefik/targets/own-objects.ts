/**
 * A header on requests that Traefik sends for a stranger, and that may arrive at an agent. The agent answers them only for a token
 * (`agent/http/base/untrusted.ts`).
 */
export const UNTRUSTED_HEADER = 'X-Constellation-Untrusted'

/** Name of the objects that lead to the web UI. It has a dot, so no label can define it. */
export const UI_NAME = 'constellation.ui'
/** The routers of the web UI have this priority and the next. Those for the challenges of a certificate authority are above both. */
export const UI_PRIORITY = 2 ** 31 - 1003
/** Name of the objects that lead to the answers for a certificate authority. */
export const CHALLENGE_NAME = 'constellation.challenge'
/** Name of the router that shows which document a Traefik has applied. */
export const APPLIED_NAME = 'constellation.applied'
/** With this header a poll asks for that router, and names the loopback port of its entry point `traefik`. */
export const PING_PORT_HEADER = 'X-Constellation-Ping-Port'

/** The certificate resolver that means the cluster while it orders. */
export const OWN_RESOLVER = 'constellation'

/** The label that lists the routers of `deploy --domain`, which get HTTPS as far as the cluster has certificates. */
export const DOMAIN_ROUTERS = 'constellation.domain-routers'

/** The label with the middlewares of a service's domains, which the routers of its own labels receive too. */
export const DOMAIN_MIDDLEWARES = 'constellation.domain-middlewares'

/** The agent adds this label, with the name of the project, to the instance of a container that has middlewares or is called by one. */
export const CALLER_LABEL = 'constellation.calls.project'
/** The agent adds this label to the instance of a container that middlewares call. It lists each `NAME:PORT`. */
export const CALLED_LABEL = 'constellation.calls.received'
/** In this header the managed Traefik lists its providers. */
export const PROVIDERS_HEADER = 'X-Constellation-Providers'
/** In this header a Traefik lists its entry points for TCP. The managed one always does. */
export const ENTRY_POINTS_HEADER = 'X-Constellation-Entry-Points'
/** With this header a poll says that its Traefik passes on no header that an application could take for another one. */
export const ALIASES_HEADER = 'X-Constellation-Alias-Headers'

/** With this header a poll says that its Traefik sends the access log to `REQUESTS_PATH`, and lists its entry points. */
export const REQUESTS_HEADER = 'X-Constellation-Requests'
export const REQUESTS_PATH = '/api/v1/traefik/requests'
/** How many lines of that log the managed Traefik holds between two batches. */
export const QUEUED_REQUESTS_MAX = 500
/** The time between two batches of that log. */
export const REQUESTS_BATCH_MS = 250

/** Whether this is the name of an object that an agent adds to lead to itself. No label may refer to one. */
export function leadsToAgent(name: string): boolean {
  return [UI_NAME, CHALLENGE_NAME].some((own) => name === own || name.startsWith(`${own}.`))
}
