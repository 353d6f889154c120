/*
 * PHP, CGI and WSGI read `X_Auth_User` and `X.Auth.User` as `X-Auth-User`, but a login replaces only the spelling with dashes. So a
 * visitor who has signed in could pose as another one, unless Traefik deletes the other spellings (CVE-2026-88011).
 */
import { isOlder } from '../../../../providers/traefik/syntax/schema-node.ts'
import { ALIASES_HEADER } from '../../../../providers/traefik/targets/own-objects.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { merged, type Tree, valueAt } from './tree.ts'

const OPTION = 'aliasHeadersStrategy'
/** Earlier releases of Traefik refuse to start with the option. */
export const ALIASES_RELEASE_MIN = '3.7.12'

/**
 * Tells whether a Traefik has the option. Its help decides, because a tag such as `latest` names no release.
 * @param help what `traefik --help` has printed; null if it could not be run
 */
export function hasAliasOption(help: string | null, release: string | null): boolean {
  if (help?.includes('--entrypoints.')) return help.toLowerCase().includes(OPTION.toLowerCase())
  return release !== null && !isOlder(release, ALIASES_RELEASE_MIN)
}

/**
 * Makes each entry point for visitors delete the aliases of headers, unless the user has chosen a strategy for it. The polls tell the
 * agent if no entry point keeps them.
 */
export function withoutAliasHeaders(config: Tree): Tree {
  const strategies = Object.entries(fieldsOf(config.entryPoints))
    .filter(
      ([name, entryPoint]) => name !== 'traefik' && !/\/udp$/i.test(`${valueAt(entryPoint, 'address')}`),
    )
    .map(([name, entryPoint]) => [name, valueAt(entryPoint, 'http', OPTION) ?? 'delete'] as const)
  const entryPoints = Object.fromEntries(
    strategies.map(([name, each]) => [name, { http: { [OPTION]: each } }]),
  )
  const isSafe = strategies.every(([, each]) => each === 'delete' || each === 'reject')
  const isTold = isSafe && valueAt(config, 'providers', 'http', 'headers') !== undefined
  return merged(config, {
    entryPoints,
    ...(isTold && { providers: { http: { headers: { [ALIASES_HEADER]: 'deleted' } } } }),
  })
}
