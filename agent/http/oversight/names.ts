import { unescape as decode } from 'node:querystring'
import type { FastifyRequest } from 'fastify'
import { type Command, keyToText } from '../../../consensus/client.ts'
import { REVISION_KEY } from '../../security/access/state/records.ts'

/** The routes whose body says what they are about, and the fields that do. Nothing else of a body reaches the audit log. */
const NAMING_ROUTES =
  /^\/v1\/(agent\/(service|check)\/register|catalog\/(de)?register|acl\/(policy|role)|query)/
const NAMING_FIELDS = /^(id|name|node|service|serviceid|check|checkid)$/i
/** People give these routes a secret in place of an accessor or a fingerprint. */
const MISTAKABLE_ROUTES = /^\/(v1\/acl|api\/v1\/(access|keyring))/
const ID_TAIL = /(?<=[\w+=-]{8})[\w+=-]{8,}/g

/** The decoded path of a request without its query. Where it may hold a secret, long ids are cut to eight characters. */
export function recordedPath({ originalUrl }: FastifyRequest): string {
  const path = decode(originalUrl.replace(/^\w+:\/\/[^/?]*|[?#].*/gs, ''))
  return MISTAKABLE_ROUTES.test(path) ? path.replace(ID_TAIL, '…') : path
}

/** The names of what a request registers or defines; undefined if its body has none. */
export function namesInBody({ routeOptions, body }: FastifyRequest): readonly string[] | undefined {
  if (!NAMING_ROUTES.test(routeOptions.url ?? '') || !Buffer.isBuffer(body)) return undefined
  try {
    const values = namingValues(JSON.parse(body.toString())).flatMap((value) =>
      typeof value === 'object' ? namingValues(value) : value,
    )
    return [...new Set(values.filter((value) => typeof value === 'string'))].filter(Boolean)
  } catch {
    return undefined
  }
}

/** The session that a command creates, or the keys that it changes unless the path names them. */
export function namesInCommand(
  { routeOptions }: FastifyRequest,
  command: Command | undefined,
): readonly string[] {
  if (command === undefined || routeOptions.url === '/v1/kv/*') return []
  if (command.type === 'session.create') return [command.session.id]
  if (command.type !== 'kv.txn') return 'key' in command ? [keyToText(command.key)] : []
  return command.operations
    .filter(({ verb, key }) => key !== REVISION_KEY && !/^(get|check)/.test(verb))
    .map(({ key }) => keyToText(key))
}

function namingValues(fields: object | null): unknown[] {
  return Object.entries(fields ?? {}).flatMap(([field, value]) => (NAMING_FIELDS.test(field) ? [value] : []))
}
