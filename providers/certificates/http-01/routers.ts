import { type JsonObject, textsOf } from '../../traefik/syntax/json.ts'
import { CHALLENGE_NAME } from '../../traefik/targets/own-objects.ts'

/** Where a CA asks for a token (RFC 8555, section 8.3). */
export const CHALLENGE_PATH = '/.well-known/acme-challenge/'

/** The highest that a Traefik on 32 bits takes. */
const PRIORITY = 2 ** 31 - 1001
/** The usual name, for a document that does not show which entry points speak HTTPS. */
const SECURE = 'websecure'

/** One router that each token gets. */
export interface ChallengeRouterTemplate {
  readonly name: string
  readonly fields: JsonObject
}

/**
 * The routers that a token needs beside these HTTP routers: a plain one, and one with TLS for the request that follows a
 * redirect. Each may be needed twice, as a router is either on Traefik's default entry points or on those that it names.
 * The one with TLS goes only where HTTPS is already. On any other entry point, Traefik would begin to wait for the client's first
 * bytes, and protocols in which the server speaks first, such as MySQL and SMTP, would hang.
 */
export function templatesFor(routers: readonly JsonObject[]): readonly ChallengeRouterTemplate[] {
  const secure = routers.filter(({ tls }) => tls !== undefined)
  const priority = routers.reduce((highest, { priority }) => {
    const above = Number(priority) + 1
    return Number.isSafeInteger(above) ? Math.max(highest, above) : highest
  }, PRIORITY)
  const templates: ChallengeRouterTemplate[] = []
  const add = (name: string, fields: JsonObject) =>
    templates.push({ name, fields: { ...fields, priority, service: CHALLENGE_NAME } })
  const named = entryPointsOf(routers)
  const namedSecure = secure.length === 0 ? [SECURE] : entryPointsOf(secure)
  add('plain', {})
  if (named.length > 0) add('plain-named', { entryPoints: named })
  if (secure.some(({ entryPoints }) => textsOf(entryPoints).length === 0)) add('tls', { tls: {} })
  if (namedSecure.length > 0) add('tls-named', { tls: {}, entryPoints: namedSecure })
  return templates
}

/** The objects of the section `http` that lead these tokens to the listener at `url`, by kind and name. */
export function challengeObjects(
  tokens: readonly string[],
  templates: readonly ChallengeRouterTemplate[],
  url: string,
): Readonly<Record<string, JsonObject>> {
  const routers = tokens.flatMap((token) =>
    templates.map(({ name, fields }) => [
      `${CHALLENGE_NAME}.${name}.${token}`,
      { ...fields, rule: ruleOf(token, name) },
    ]),
  )
  return {
    routers: Object.fromEntries(routers),
    services: {
      [CHALLENGE_NAME]: { loadBalancer: { servers: [{ url }], serversTransport: CHALLENGE_NAME } },
    },
    // A firewall that drops packets then shows as a 504 in time.
    serversTransports: { [CHALLENGE_NAME]: { forwardingTimeouts: { dialTimeout: '2s' } } },
  }
}

/**
 * Matches the exact path on any host, so Traefik's own tokens pass by. The second half matches nothing more. It is there because
 * Traefik routes TLS connections by the hosts in a rule: with the real name it would drop the TLS options of that name or take it
 * from a TCP router, and with no name it would take all connections from a TCP router for HostSNI(`*`).
 */
function ruleOf(token: string, template: string): string {
  const path = `Path(\`${CHALLENGE_PATH}${token}\`)`
  return `${path} || (Host(\`${template}.constellation.invalid\`) && ${path})`
}

function entryPointsOf(routers: readonly JsonObject[]): readonly string[] {
  return [...new Set(routers.flatMap(({ entryPoints }) => textsOf(entryPoints)))].sort()
}
