import { CatalogError } from '../../../../discovery/catalog/errors.ts'
import { readService } from '../../../../discovery/catalog/shapes.ts'
import type { HealthCheck, ServiceInstance } from '../../../../discovery/catalog/types.ts'
import type { Declaration, Retraction } from '../../../cluster/external/declaration.ts'
import { type ExternalHost, readExternalCheck, readHost } from '../../../cluster/external/values.ts'
import { HttpError, RequestDecodeError, refused } from '../../base/errors.ts'
import { type Fields, foldName } from '../../base/fields.ts'
import { parseStatus } from '../../definitions/check-definition.ts'
import { parseInstance, parseLocality } from '../../definitions/service-definition.ts'
import { requireDatacenter } from '../params.ts'

/** Fields of a check's definition that are durations (Consul catalog API, HealthCheckDefinition). */
const DURATIONS: ReadonlySet<string> = new Set(
  ['Interval', 'Timeout', 'DeregisterCriticalServiceAfter'].map(foldName),
)
/** The field of a definition that gives a check its type. */
const TYPES: readonly (readonly [field: string, type: string])[] = [
  ['GRPC', 'grpc'],
  ['HTTP', 'http'],
  ['TCP', 'tcp'],
  ['UDP', 'udp'],
  ['H2PING', 'h2ping'],
]
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i

/**
 * Reads the body of a catalog registration (Consul catalog API, structs.RegisterRequest).
 * @throws HttpError 400 for what cannot be decoded, 500 with Consul's texts for what is not allowed.
 */
export function parseDeclaration(fields: Fields): Declaration {
  requireDatacenter(fields.string('Datacenter'))
  const node = requireNode(fields.string('Node'))
  const skip = fields.boolean('SkipNodeUpdate')
  if (fields.string('Address') === '' && !skip) {
    throw refused('Must provide address if SkipNodeUpdate is not set')
  }
  const host = skip ? null : parseHost(fields, 'NodeMeta')
  const given = fields.object('Service')
  const service = given === undefined || given.empty ? null : parseDeclaredService(given)
  const single = fields.object('Check')
  const checks = [...(single === undefined ? [] : [single]), ...fields.objects('Checks')]
    .filter((check) => !check.empty)
    .map((check) => parseDeclaredCheck(check, node, service?.id ?? ''))
  return { node, host, service, checks }
}

/** Reads the body of a deregistration. @throws HttpError 400, 500 as `parseDeclaration` */
export function parseRetraction(fields: Fields): Retraction {
  requireDatacenter(fields.string('Datacenter'))
  return {
    node: requireNode(fields.string('Node')),
    serviceId: fields.string('ServiceID'),
    checkId: fields.string('CheckID'),
  }
}

/** Reads a declared node, with its meta in the field `metaName`. @throws HttpError 500 with Consul's texts */
export function parseHost(fields: Fields, metaName: 'NodeMeta' | 'Meta'): ExternalHost {
  const uuid = fields.string('ID')
  if (uuid !== '' && !UUID.test(uuid)) throw refused(`Bad node ID: ${JSON.stringify(uuid)} is no UUID`)
  return inBounds(() =>
    readHost({
      name: requireNode(fields.string('Node')),
      uuid: uuid.toLowerCase(),
      address: fields.string('Address'),
      taggedAddresses: fields.stringMap('TaggedAddresses'),
      meta: fields.stringMap(metaName),
      ...parseLocality(fields),
    }),
  )
}

/** Reads a declared service. @throws HttpError 500 with Consul's texts */
export function parseDeclaredService(fields: Fields): ServiceInstance {
  const name = fields.string('Service')
  if (name === '') {
    throw refused('Must provide service name (Service.Service) when service ID is provided')
  }
  // Go's client cannot leave the weights out, so it sends zeros.
  const weights = fields.object('Weights')?.empty ? { passing: 1, warning: 1 } : undefined
  return inBounds(() => readService(asRefusal(() => parseInstance(fields, name, weights))))
}

/** Reads a declared check on `node`. It belongs to the service `serviceId` unless it names another. @throws HttpError 400, 500 */
export function parseDeclaredCheck(fields: Fields, node: string, serviceId: string): HealthCheck {
  const id = fields.string('CheckID', 'ID') || fields.string('Name')
  const about = fields.string('Node') || node
  if (about !== node) {
    throw refused(`Node '${about}' for check '${id}' doesn't match register request node '${node}'`)
  }
  const status = parseStatus(fields.string('Status') || 'critical')
  if (status === null) throw refused(`Invalid check: bad status ${JSON.stringify(fields.string('Status'))}`)
  const definition = parseDefinition(fields)
  return inBounds(() =>
    readExternalCheck({
      id,
      name: fields.string('Name'),
      status,
      notes: fields.string('Notes'),
      output: fields.prose('Output'),
      serviceId: fields.isPresent('ServiceID') ? fields.string('ServiceID') : serviceId,
      type: fields.string('Type') || (TYPES.find(([field]) => definition?.fields.has(field))?.[1] ?? ''),
      interval: definition?.fields.durationText('Interval') ?? '',
      timeout: definition?.fields.durationText('Timeout') ?? '',
      ...(definition === undefined ? {} : { definition: definition.json }),
    }),
  )
}

/** The definition of a check as it was given, except that durations become text. Undefined if there is none. */
function parseDefinition(check: Fields): { readonly fields: Fields; readonly json: object } | undefined {
  const fields = check.object('Definition')
  if (fields === undefined || fields.empty) return undefined
  const entries = Object.entries(check.value('Definition') as Readonly<Record<string, unknown>>)
  const json = entries.map(([name, value]) =>
    value !== null && DURATIONS.has(foldName(name)) ? [name, fields.durationText(name)] : [name, value],
  )
  return { fields, json: Object.fromEntries(json) }
}

function requireNode(name: string): string {
  if (name === '') throw refused('Must provide node')
  return name
}

function inBounds<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof CatalogError) throw new RequestDecodeError(error.message)
    throw error
  }
}

/** An invalid service is a 400 when it is registered with an agent, and a 500 with the same text when it is declared. */
function asRefusal<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof HttpError && !(error instanceof RequestDecodeError)) throw refused(error.message)
    throw error
  }
}
