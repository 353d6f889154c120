import { addressToHex } from './address.ts'
import { pushAddress, type RecordScope, type Sections } from './service-records.ts'

/** A local address at which this agent passes connections on to a copy of a service. */
export interface ProxyName {
  /** The service as the catalog spells it. */
  readonly service: string
  /** Null while the agent does not listen there. Another program may, so the name must not resolve. */
  readonly at: { readonly address: string; readonly port: number } | null
}

/** The names below `any.DOMAIN`. */
export interface ProxyNames {
  /** Takes both names in lower case; tag "" means none. */
  find(service: string, tag: string): ProxyName | undefined
  /** The services that have a name, as the catalog spells them. */
  services(): readonly string[]
}

/** For an agent without such names. */
export const NO_PROXY_NAMES: ProxyNames = { find: () => undefined, services: () => [] }

/** The names of those services that `shows` accepts. */
export function visibleProxyNames(names: ProxyNames, shows: (service: string) => boolean): ProxyNames {
  return {
    find(service, tag) {
      const found = names.find(service, tag)
      return found !== undefined && shows(found.service) ? found : undefined
    },
    services: () => names.services().filter(shows),
  }
}

/** Whether there are names below `NAME.any`, or with "" below `any`. */
export function isAboveProxy(names: ProxyNames, name: string): boolean {
  return names.services().some((service) => name === '' || service.toLowerCase().endsWith(`.${name}`))
}

/** The A or SRV record of a proxy. `ttl` is in seconds. */
export function proxyRecords(
  { address, port }: NonNullable<ProxyName['at']>,
  { name, type, datacenter, domain }: RecordScope,
  ttl: number,
): Sections {
  const answers: Sections['answers'][number][] = []
  if (type !== 'SRV') {
    pushAddress(answers, name, address, type, ttl)
    return { answers, additionals: [] }
  }
  const target = `${addressToHex(address)}.addr.${datacenter}.${domain}`
  answers.push({ name, type, ttl, data: { priority: 1, weight: 1, port, target } })
  return { answers, additionals: [{ name: target, type: 'A', ttl, data: address }] }
}
