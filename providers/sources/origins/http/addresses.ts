import { BlockList, isIP, type LookupFunction } from 'node:net'
import { SourceError } from '../../errors.ts'

/** The link-local networks, also behind NAT64, and the metadata services of Amazon, Google, Alibaba, Oracle and Azure outside them. */
const METADATA = listOf([
  '169.254.0.0/16',
  'fe80::/10',
  '64:ff9b::a9fe:0/112',
  'fd00:ec2::/32',
  'fd20:ce::254/128',
  '100.100.100.200/32',
  '192.0.0.192/32',
  '168.63.129.16/32',
])
const LOOPBACK = listOf(['127.0.0.0/8', '::1/128'])

/** Whether a cloud may hand out the credentials of the host at this address. IPv6 may be in brackets; a name is no such address. */
export function isMetadataAddress(host: string): boolean {
  return has(METADATA, host)
}

/** Whether the host of a URL is this machine. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || has(LOOPBACK, host)
}

/** @throws SourceError `SRC_REFUSED` if `host`, which has this address, must not be asked */
export function checkAddress(host: string, address: string): void {
  if (isMetadataAddress(address)) {
    const which = host === address ? `"${host}" is` : `"${host}" has the address ${address}, which is`
    throw new SourceError(
      'SRC_REFUSED',
      `${which} link-local or a metadata service; sources are not fetched there`,
    )
  }
  // Credentials go there without TLS.
  if (host === 'localhost' && !isLoopback(address))
    throw new SourceError('SRC_REFUSED', `"localhost" has the address ${address}, which is not this host`)
}

/** Checks the very addresses that a socket will use, so a name cannot answer differently to the check and to the connection. */
export function checkedLookup(lookup: LookupFunction): LookupFunction {
  return (host, options, done) =>
    lookup(host, options, (error, found, family) => {
      if (error) return done(error, [])
      try {
        for (const { address } of typeof found === 'string' ? [{ address: found }] : found)
          checkAddress(host, address)
      } catch (refusal) {
        return done(refusal as SourceError, [])
      }
      done(null, found, family)
    })
}

function has(list: BlockList, host: string): boolean {
  const address = host.replace(/^\[|\]$|%.*/g, '')
  return isIP(address) !== 0 && list.check(address, familyOf(address))
}

function listOf(networks: readonly string[]): BlockList {
  const list = new BlockList()
  for (const [address = '', bits] of networks.map((network) => network.split('/')))
    list.addSubnet(address, Number(bits), familyOf(address))
  return list
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4'
}
