import { parseGoDuration } from '../../../runtime/duration.ts'
import { badRequest, refused } from '../../http/base/errors.ts'
import type { Fields } from '../../http/base/fields.ts'
import { HIDDEN, hashSecret } from '../../security/access/state/records.ts'
import { type Definition, isNamed, isTemplate, NAME_CHARS_MAX, type ServiceQuery } from './query.ts'
import { compileTemplate, QueryTemplateError } from './template.ts'

const NANOSECONDS_PER_MS = 1e6

/** The body of a request that stores a query. */
export interface Submitted {
  readonly definition: Definition
  /** The secret; "" for none. */
  readonly token: string
}

/** Reads a query as Consul does. @throws HttpError 400 for a value of the wrong type, and for what needs a peer or Consul Enterprise */
export function parseQuery(fields: Fields): Submitted {
  const token = fields.string('Token')
  const template = fields.section('Template')
  const definition: Definition = {
    Name: fields.string('Name'),
    Session: fields.string('Session'),
    tokenHash: token === '' ? '' : hashSecret(token),
    Template: {
      Type: template.string('Type'),
      Regexp: template.string('Regexp'),
      RemoveEmptyTags: template.boolean('RemoveEmptyTags'),
    },
    Service: parseService(fields.section('Service')),
    DNS: { TTL: fields.section('DNS').string('TTL') },
  }
  return { definition, token }
}

function parseService(fields: Fields): ServiceQuery {
  for (const name of ['Peer', 'SamenessGroup']) {
    if (fields.has(name)) throw badRequest(`Service.${name} is not supported: this cluster has no peers`)
  }
  for (const name of ['Namespace', 'Partition']) {
    if (!['', 'default'].includes(fields.string(name)))
      throw badRequest(`Service.${name} is a Consul Enterprise feature`)
  }
  const failover = fields.section('Failover')
  const list = (from: Fields, name: string) => (from.isPresent(name) ? from.strings(name) : null)
  const map = (name: string) => (fields.isPresent(name) ? fields.stringMap(name) : null)
  const targets = failover
    .objects('Targets')
    .map((target) => ({ Peer: target.string('Peer'), Datacenter: target.string('Datacenter') }))
  return {
    Service: fields.string('Service'),
    Failover: {
      NearestN: failover.integer('NearestN') ?? 0,
      Datacenters: list(failover, 'Datacenters'),
      Targets: failover.isPresent('Targets') ? targets : null,
    },
    OnlyPassing: fields.boolean('OnlyPassing'),
    IgnoreCheckIDs: list(fields, 'IgnoreCheckIDs'),
    Near: fields.string('Near'),
    Tags: list(fields, 'Tags'),
    NodeMeta: map('NodeMeta'),
    ServiceMeta: map('ServiceMeta'),
    Connect: fields.boolean('Connect'),
  }
}

/** Checks all that does not depend on other queries or on sessions. @throws HttpError 500 with Consul's texts */
export function validate({ definition, token }: Submitted): void {
  const fault =
    faultOf(definition, token) ?? faultOfService(definition.Service) ?? faultOfTtl(definition.DNS.TTL)
  if (fault !== null) throw refused(`Invalid prepared query: ${fault}`)
  if (!isTemplate(definition)) return
  try {
    compileTemplate(definition)
  } catch (error) {
    throw error instanceof QueryTemplateError ? refused(`failed compiling template: ${error.message}`) : error
  }
}

function faultOf(definition: Definition, token: string): string | null {
  if (!isNamed(definition) && definition.Session === '') return 'Must be bound to a session'
  if (definition.Name.length > NAME_CHARS_MAX) return `Name is longer than ${NAME_CHARS_MAX} characters`
  return token === HIDDEN
    ? `Bad Token '${token}', it looks like a query definition with a redacted token was submitted`
    : null
}

function faultOfService({ Service, Failover, NodeMeta }: ServiceQuery): string | null {
  const { NearestN, Datacenters, Targets } = Failover
  if (Service === '') return 'Must provide a Service name to query'
  if (NearestN < 0) return `Bad NearestN '${NearestN}', must be >= 0`
  if (Targets?.length && (NearestN > 0 || Datacenters?.length))
    return 'Targets cannot be populated with NearestN or Datacenters'
  for (const [key, value] of Object.entries(NodeMeta ?? {})) {
    if (/^[\w-]+$/.test(key)) continue
    const why = key === '' ? 'Key cannot be blank' : 'Key contains invalid characters'
    return `Couldn't load metadata pair ('${key}', '${value}'): ${why}`
  }
  return null
}

function faultOfTtl(text: string): string | null {
  if (text === '') return null
  try {
    const ms = parseGoDuration(text)
    return ms < 0 ? `DNS TTL '${ms * NANOSECONDS_PER_MS}', must be >=0` : null
  } catch {
    return `Bad DNS TTL '${text}': time: invalid duration "${text}"`
  }
}
