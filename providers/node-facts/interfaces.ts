import { readFileSync } from 'node:fs'
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os'
import { hexToAddress } from '../../discovery/dns/address.ts'

/** An address of an interface that is up. */
export interface InterfaceAddress {
  /** Name of the interface. */
  readonly name: string
  readonly address: string
}

/** Lists the lasting addresses of this host, in the order of the system. Never throws. */
export type Interfaces = () => readonly InterfaceAddress[]

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE of Linux. */
const FLEETING = 0x01 | 0x08 | 0x20 | 0x40

/** The addresses of this host without the IPv6 addresses that are temporary, deprecated or not usable yet. */
export function systemInterfaces(): readonly InterfaceAddress[] {
  return lastingAddresses().map(({ name, address }) => ({ name, address }))
}

/** As `systemInterfaces`, with all that the system tells of each address. */
export function lastingAddresses(): readonly (InterfaceAddress & NetworkInterfaceInfo)[] {
  // The systemd unit hides /proc/net, but not the same files below /proc/self.
  const fleeting = fleetingAddresses(orElse(() => readFileSync('/proc/self/net/if_inet6', 'latin1'), ''))
  return Object.entries(orElse(networkInterfaces, {}))
    .flatMap(([name, addresses = []]) => addresses.map((info) => ({ ...info, name })))
    .filter(({ address }) => !fleeting.has(address))
}

/** The addresses in the text of `if_inet6` that will not last. Its columns: address, index, prefix, scope, flags, name. */
export function fleetingAddresses(table: string): ReadonlySet<string> {
  return new Set(
    table.split('\n').flatMap((line) => {
      const [hex = '', , , , flags = ''] = line.split(/ +/)
      return (Number.parseInt(flags, 16) & FLEETING) === 0 ? [] : (hexToAddress(hex) ?? [])
    }),
  )
}

/** A host without IPv6 lacks the file, and a sandbox may forbid the list of interfaces. */
function orElse<T>(read: () => T, otherwise: T): T {
  try {
    return read()
  } catch {
    return otherwise
  }
}
