import type { NameResolver } from '../../discovery/health/probes/name-lookup.ts'
import { probeTcp } from '../../discovery/health/probes/tcp-probe.ts'
import { formatHostPort } from '../../discovery/host-port.ts'
import { isLinkLocal, isRange, within } from './addresses.ts'
import type { ServerAddress } from './get-text.ts'
import type { Interfaces } from './interfaces.ts'
import { broken, type FactSource, LOOK_MS_MAX } from './source.ts'

const INTERVAL_MS = 5_000
const PLAIN_TCP = { type: 'tcp', useTls: false, tlsSkipVerify: false, tlsServerName: '' } as const

interface NetworkOptions {
  readonly name: string
  /** Name of an interface, or a range of addresses. */
  readonly where: string
  /** What has to accept a TCP connection; null = an address is enough. */
  readonly check: ServerAddress | null
}

/** The fact `network:NAME`: this host has an address in the network, and reaches its check. */
export function networkSource(
  { name, where, check }: NetworkOptions,
  { interfaces, names }: { readonly interfaces: Interfaces; readonly names: NameResolver },
): FactSource {
  const isWithin = isRange(where) ? within(where) : null
  const absent = isWithin
    ? `no interface that is up has an address in ${where}`
    : `${where} is missing, down or without an address`
  return {
    name: `network:${name}`,
    intervalMs: INTERVAL_MS,
    async look(signal) {
      const found = interfaces().filter((each) =>
        isWithin ? isWithin(each.address) : each.name === where && !isLinkLocal(each.address),
      )
      if (found[0] === undefined) return broken(absent)
      if (check !== null) {
        const limits = { signal, names, timeoutMs: LOOK_MS_MAX }
        const { status, output } = await probeTcp({ ...PLAIN_TCP, address: formatHostPort(check) }, limits)
        if (status !== 'passing') throw new Error(output)
      }
      return {
        status: 'passing',
        addresses: found.map(({ address }) => address),
        output: `on ${found[0].name}`,
      }
    },
  }
}
