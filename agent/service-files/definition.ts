import { readService } from '../../discovery/catalog/shapes.ts'
import type { InstanceSource, ServiceInstance } from '../../discovery/catalog/types.ts'
import type { Registration } from '../../discovery/health/registration.ts'
import { hostOf } from '../../discovery/host-port.ts'
import { ServiceFileError } from '../../providers/service-files/errors.ts'
import type { Config } from '../config/types.ts'
import { RequestDecodeError } from '../http/base/errors.ts'
import { Fields } from '../http/base/fields.ts'
import { parseService } from '../http/definitions/service-definition.ts'
import { readFields } from './fields.ts'
import type { Mapping } from './values.ts'

/** The settings that refuse least. */
const ANY_AGENT: Config['checks'] = { scripts: 'on', dockerSocket: '', deregisterMinMs: 0 }

/**
 * Reads a definition in a service file. It has the fields of a registration over HTTP, in CamelCase or snake_case, and `labels`.
 * Unlike over HTTP, an unknown field is an error, because whoever wrote it expects an effect.
 * @throws ServiceFileError `FIL_INVALID`
 */
export function parseFileService(
  definition: Mapping,
  source: InstanceSource,
  config: Config['checks'],
): Registration {
  return naming(definition, () => {
    const { labels, ...fields } = readFields(definition)
    const { service, checks } = parseService(new Fields(fields, 'the definition'), config)
    checkAddresses(service)
    return {
      service: readService({ ...service, ...(labels === undefined ? {} : { labels }), source }),
      checks,
    }
  })
}

/**
 * Turns a definition in a file into the body of a registration over HTTP, by the same rules. What depends on the settings of the agent
 * is left to it.
 * @throws ServiceFileError `FIL_INVALID`
 */
export function registrationBody(definition: Mapping): Mapping {
  return naming(definition, () => {
    const fields = readFields(definition)
    if ('labels' in fields) {
      throw new ServiceFileError('FIL_INVALID', 'labels are read from watched files only; write them as tags')
    }
    checkAddresses(parseService(new Fields(fields, 'the definition'), ANY_AGENT).service)
    return fields
  })
}

/** Puts the name of the service before the message of any error. */
function naming<T>(definition: Mapping, read: () => T): T {
  const what = nameOf(definition)
  try {
    return read()
  } catch (cause) {
    const reason = cause instanceof RequestDecodeError ? cause.reason : (cause as Error).message
    throw new ServiceFileError('FIL_INVALID', `${what}${reason}`, { cause })
  }
}

function nameOf(definition: Mapping): string {
  const field = (wanted: string): unknown =>
    Object.entries(definition).find(([name]) => name.toLowerCase() === wanted)?.[1]
  const name = field('id') ?? field('name')
  return typeof name === 'string' && name !== '' ? `service ${JSON.stringify(name)}: ` : ''
}

/** Over HTTP any text is an address, as in Consul. In a file it is a mistake. */
function checkAddresses({ address, taggedAddresses }: ServiceInstance): void {
  for (const each of [address, ...Object.values(taggedAddresses).map((tagged) => tagged.address)]) {
    if (each === '' || hostOf(each) !== null) continue
    const what = `the address ${JSON.stringify(each)} is no IP address and no host name`
    throw new ServiceFileError('FIL_INVALID', what)
  }
}
