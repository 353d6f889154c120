import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostPort } from '../../../discovery/host-port.ts'
import { isLoopback } from '../../config/host-port.ts'
import type { Addresses } from '../rules/addresses.ts'

const LOOKUP_MS_MAX = 2000

/** The interface of each IP address of this host, link-local ones apart. */
export function ownAddresses(): ReadonlyMap<string, string> {
  const all = Object.entries(networkInterfaces()).flatMap(([name, entries = []]) =>
    entries.map(({ address }) => [address, name] as const),
  )
  return new Map(all.filter(([address]) => !/^(fe80:|169\.254\.)/.test(address)))
}

/** What the resolver of this host makes of a name within two seconds. */
export async function resolve(host: string): Promise<readonly string[]> {
  const found = await Promise.race([
    lookup(host, { all: true }).catch(() => []),
    sleep(LOOKUP_MS_MAX, [], { ref: false }),
  ])
  return found.map(({ address }) => address)
}

/** Where this host reaches its own listener. */
export function dialable({ host, port }: HostPort): HostPort {
  return { host: host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host, port }
}

/** Looks at the interfaces and resolves the names. */
export async function readAddresses(
  given: Pick<Addresses, 'node' | 'members'> & {
    readonly listen: HostPort
    readonly advertise: HostPort
    readonly join: readonly HostPort[]
  },
): Promise<Addresses> {
  const { node, members, listen, advertise } = given
  const [[advertised = advertise.host], join] = await Promise.all([
    // The others resolve an advertised name by themselves. Ours matters only if the agent also listens on it.
    listen.host === advertise.host ? resolve(listen.host) : [],
    Promise.all(given.join.map(async ({ host }) => ({ host, ips: await resolve(host) }))),
  ])
  const interfaces = new Map([...ownAddresses()].filter(([ip]) => !isLoopback(ip)))
  return { node, members, interfaces, advertised, port: advertise.port, join }
}
