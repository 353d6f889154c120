import type { FastifyRequest } from 'fastify'
import { invalid } from '../../security/access/errors.ts'
import type { Directory } from '../../security/access/state/directory.ts'
import {
  type AccessRole,
  type Grants,
  HIDDEN,
  hashSecret,
  type Identity,
  type Policy,
  type Token,
} from '../../security/access/state/records.ts'
import { bodyBytes, bodyJson } from '../base/body.ts'
import { Fields } from '../base/fields.ts'

const DESCRIPTION_LENGTH_MAX = 1024
export const LINKS_MAX = 64
const LIFE_MS_MIN = 1000
const LIFE_MS_MAX = 100 * 365 * 24 * 3_600_000

/** The fields of a body, which may be empty. @throws HttpError 400 */
export function fieldsOf(request: FastifyRequest): Fields {
  return new Fields(bodyBytes(request).length === 0 ? {} : (bodyJson(request) ?? {}), 'the body')
}

/** The UUID that a client has chosen, or a random one. @throws AccessError */
export function uuidOf(fields: Fields, name: string): string {
  const text = fields.string(name) || crypto.randomUUID()
  if (!/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text))
    throw invalid(`Invalid Token: ${name} is not a valid UUID`)
  if (text.startsWith('00000000-0000-0000-0000-0000000000'))
    throw invalid(`Invalid Token: this ${name} is reserved`)
  return text
}

/** A policy as Consul's clients send it. @throws AccessError, HttpError 400 */
export function parsePolicy(fields: Fields, id: string): Policy {
  const named = { id, name: fields.string('Name'), description: descriptionOf(fields) }
  return { ...named, rules: fields.string('Rules'), datacenters: fields.strings('Datacenters') }
}

/** A role. @throws AccessError, HttpError 400 */
export function parseRole(fields: Fields, id: string, directory: Directory): AccessRole {
  return { id, name: fields.string('Name'), ...parseGrants(fields, directory) }
}

/** A new token. `now`: Unix milliseconds. @throws AccessError, HttpError 400 */
export function parseToken(
  fields: Fields,
  directory: Directory,
  { id, secret, now }: { readonly id: string; readonly secret: string; readonly now: number },
): Token {
  const { token: tokens } = directory.records
  if (tokens.has(id) || directory.tokenWith(hashSecret(id)) !== undefined)
    throw invalid('Invalid Token: AccessorID is already in use')
  // Accessors are shown in lists and logs.
  if (secret === id || tokens.has(secret)) throw invalid('Invalid Token: SecretID is already in use')
  const ttlMs = fields.durationMs('ExpirationTTL')
  const time = expirationOf(fields)
  if (ttlMs !== undefined && time !== undefined)
    throw invalid('Token Expiration TTL and Expiration Time cannot both be set')
  const expiresAt = ttlMs === undefined ? time : Math.ceil(now + ttlMs)
  if (expiresAt !== undefined && !(expiresAt >= now + LIFE_MS_MIN && expiresAt <= now + LIFE_MS_MAX)) {
    throw invalid('ExpirationTime must be from a second to 100 years in the future')
  }
  const fixed = { id, secretHash: hashSecret(secret), local: fields.boolean('Local'), createdAt: now }
  return {
    ...fixed,
    expiresAt: expiresAt ?? 0,
    ...parseGrants(fields, directory),
    roles: linksOf(fields, 'role', directory),
  }
}

/** A token with other rights and another description. Clients send back what they have read. @throws AccessError, HttpError 400 */
export function parseTokenUpdate(fields: Fields, directory: Directory, before: Token): Token {
  const secret = fields.string('SecretID') || HIDDEN
  if (secret !== HIDDEN && before.secretHash !== '' && hashSecret(secret) !== before.secretHash) {
    throw invalid("Changing a token's SecretID is not permitted")
  }
  if (
    fields.durationMs('ExpirationTTL') !== undefined ||
    (expirationOf(fields) ?? before.expiresAt) !== before.expiresAt
  ) {
    throw invalid(`Cannot change expiration time of ${before.id}`)
  }
  return { ...before, ...parseGrants(fields, directory), roles: linksOf(fields, 'role', directory) }
}

/** The field `Description`. @throws AccessError if it is too long */
export function descriptionOf(fields: Fields): string {
  const text = fields.string('Description')
  if (text.length <= DESCRIPTION_LENGTH_MAX) return text
  throw invalid(`Description has ${text.length} characters, the limit is ${DESCRIPTION_LENGTH_MAX}`)
}

/** The id of the policy or role with this name. @throws AccessError if there is none */
export function idOfNamed(directory: Directory, kind: 'policy' | 'role', name: string): string {
  const found = directory.named(kind, name)
  if (found === undefined) throw invalid(`No such ACL ${kind} with name ${JSON.stringify(name)}`)
  return found.id
}

function parseGrants(fields: Fields, directory: Directory): Grants {
  for (const name of ['TemplatedPolicies', 'Rules', 'AuthMethod']) {
    if (fields.has(name)) throw invalid(`${name} is not supported here: use Policies`)
  }
  const identities = [
    ...listOf(fields, 'ServiceIdentities').map((each) =>
      identity('service', each.string('ServiceName'), each.strings('Datacenters')),
    ),
    ...listOf(fields, 'NodeIdentities').map((each) =>
      identity('node', each.string('NodeName'), [each.string('Datacenter') || 'dc1']),
    ),
  ]
  return { description: descriptionOf(fields), policies: linksOf(fields, 'policy', directory), identities }
}

function identity(kind: Identity['kind'], name: string, datacenters: readonly string[]): Identity {
  if (/^[\w.-]{1,256}$/.test(name)) return { kind, name, datacenters }
  throw invalid(`a ${kind} identity has an invalid name; allowed: up to 256 letters, digits, ., - and _`)
}

function linksOf(fields: Fields, kind: 'policy' | 'role', directory: Directory): readonly string[] {
  const ids = listOf(fields, kind === 'policy' ? 'Policies' : 'Roles').map((link) => {
    const id = link.string('ID') || idOfNamed(directory, kind, link.string('Name'))
    if (!directory.records[kind].has(id)) throw invalid(`No such ACL ${kind} with ID ${JSON.stringify(id)}`)
    return id
  })
  return [...new Set(ids)]
}

function listOf(fields: Fields, name: string): readonly Fields[] {
  const list = fields.objects(name)
  if (list.length > LINKS_MAX) throw invalid(`${name} has ${list.length} entries, the limit is ${LINKS_MAX}`)
  return list
}

function expirationOf(fields: Fields): number | undefined {
  const text = fields.string('ExpirationTime')
  // Go sends its zero time for none.
  if (text === '' || text.startsWith('0001-01-01T')) return undefined
  const time = /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : Number.NaN
  if (Number.isNaN(time)) throw invalid('ExpirationTime must be a time such as "2030-01-31T12:00:00Z"')
  return time
}
