import { domainToASCII } from 'node:url'
import type { Config } from '../../config/types.ts'
import { isPrivate } from './host-name.ts'

/** The host names under which clients may reach this agent. */
export class KnownHosts {
  /** Names, and `*.` with a domain for all names below it. */
  readonly #own: readonly string[]
  readonly #isMachine: (name: string) => boolean
  #listed: readonly string[]

  /** `isMachine` tells whether a name is one of this machine. */
  constructor(config: Config, isMachine: (name: string) => boolean) {
    const { node, cluster, mesh, http, dns } = config
    const addresses = [http.listen, mesh.listen, mesh.advertise, ...cluster.join]
    const hosts = [node.name, ...config.addresses.advertised, ...addresses.map((address) => address?.host)]
    this.#own = [
      ...['*.consul', dns.domain, `*.${dns.domain}`],
      ...(config.tls?.names ?? []),
      ...hosts.flatMap((host) => (host ? [domainToASCII(host).replace(/\.$/, '')] : [])),
    ]
    this.#isMachine = isMachine
    this.#listed = http.hosts
  }

  /** Takes another `http.hosts`. */
  configure({ hosts }: Config['http']): void {
    this.#listed = hosts
  }

  /** Whether requests to this name are answered. No page of a stranger can have such a name. */
  has(name: string): boolean {
    return isPrivate(name) || isAmong(this.#own, name) || this.isListed(name) || this.#isMachine(name)
  }

  /** Whether `http.hosts` has this name. */
  isListed(name: string): boolean {
    return isAmong(this.#listed, name)
  }
}

function isAmong(hosts: readonly string[], name: string): boolean {
  return hosts.some((host) => (host.startsWith('*.') ? name.endsWith(host.slice(1)) : name === host))
}
