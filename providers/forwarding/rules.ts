/* The iptables rules that redirect forwarded ports to the agent. ADR 66 explains them. */
import { INNER_RANGE, innerAddress, type Port, PROBE_PORT } from './port.ts'

/** The names of all our chains begin with this. */
export const CHAIN_PREFIX = 'CONSTELLATION-FWD-'
const CHAIN = {
  prerouting: `${CHAIN_PREFIX}IN`,
  output: `${CHAIN_PREFIX}OUT`,
  /** Comes before the rules of Docker, for the ports that a container of another project must not receive. */
  first: `${CHAIN_PREFIX}FIRST`,
  /** Packets that arrive on an interface for a floating address. */
  arriving: `${CHAIN_PREFIX}ARRIVING`,
  /** Packets of this host and its containers for a floating address. */
  local: `${CHAIN_PREFIX}LOCAL`,
  /** Packets that are left to a socket or a container of this host. */
  host: `${CHAIN_PREFIX}HOST`,
  /** Packets for the agent. */
  agent: `${CHAIN_PREFIX}AGENT`,
}
export const CHAINS: readonly string[] = Object.values(CHAIN)
/** The jumps that are inserted before all rules of other programs. All other rules are appended. */
export const FIRST_JUMPS: readonly string[] = ['PREROUTING', 'OUTPUT'].map(
  (chain) => `${chain} -j ${CHAIN.first}`,
)
/** No client of a provider's address comes from these networks. The last is that of carrier-grade NAT and Tailscale. */
const PRIVATE_RANGES = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10']
const DOCKER_BRIDGES = ['docker0', 'br-+']

/** `nat` is written first. Otherwise a packet could create a conntrack entry without the redirect in a new zone. */
export const TABLES = ['nat', 'raw', 'mangle'] as const
export type Table = (typeof TABLES)[number]

/** The rules of each table, as the arguments of `iptables -A`. */
export type Rules = Readonly<Record<Table, readonly string[]>>

/** A port to redirect. */
export interface RedirectedPort extends Port {
  readonly addresses: readonly string[]
  /** A program outside the projects listens at it. */
  readonly isTaken: boolean
  /** As `WantedPort.reservedAt`. */
  readonly reservedAt?: readonly string[]
  /** A UDP port uses this conntrack zone and the next one. */
  readonly zone: number
}

/** What the rules need to know about this host. */
export interface Places {
  /** The port of all inner addresses, which is the one that a firewall sees. */
  readonly innerPort: number
  /** The own address at which other hosts probe `innerPort`; null if there is none. */
  readonly probeAddress: string | null
  /** The host's own address if a provider delivers a floating address to it, and the public addresses of the members. */
  readonly shared?: { readonly address: string; readonly members: readonly string[] }
}

/** Returns the floating addresses that forward at least one of the ports. */
export function addressesOf(ports: readonly Pick<RedirectedPort, 'addresses'>[]): readonly string[] {
  return [...new Set(ports.flatMap(({ addresses }) => addresses))]
}

/** Returns all rules for these ports. */
export function rulesFor(all: readonly RedirectedPort[], { innerPort, probeAddress, shared }: Places): Rules {
  const ports = all.filter(({ addresses }) => addresses.length > 0)
  const [diverted, closed] = [reservations(all, true), reservations(all, false)]
  const redirect = (port: number): string => `-j DNAT --to-destination ${innerAddress(port)}:${innerPort}`
  const addresses = addressesOf(ports)
  const atItsAddresses = (chain: string, port: RedirectedPort, action: string): readonly string[] =>
    port.addresses.length === addresses.length
      ? [`${chain} ${match(port)} ${action}`]
      : port.addresses.map((address) => `${chain} -d ${address} ${match(port)} ${action}`)
  const udp = ports.filter(({ protocol }) => protocol === 'udp')
  const probed = probeAddress === null ? [] : (['tcp', 'udp'] as const)
  // Only the source tells whether a client has asked for the host itself, at which the later project must still answer.
  const exemptions = shared
    ? [...PRIVATE_RANGES, ...shared.members].map(
        (source) => `${CHAIN.first} -s ${source} -d ${shared.address} -j RETURN`,
      )
    : []
  const reservedUdp = reservations(udp, true)
  return {
    nat: [
      ...(diverted.length > 0 ? [...FIRST_JUMPS, ...exemptions] : []),
      ...diverted.map((packets) => `${CHAIN.first} ${packets} -g ${CHAIN.agent}`),
      ...sortingRules(ports, addresses),
      ...ports.flatMap((each) => atItsAddresses(CHAIN.agent, each, redirect(each.port))),
      ...probed.flatMap((protocol) =>
        [CHAIN.prerouting, CHAIN.output].map(
          (chain) =>
            `${chain} -d ${probeAddress} ${match({ protocol, port: innerPort })} ${redirect(PROBE_PORT)}`,
        ),
      ),
    ],
    raw: [
      // This table comes before the redirect, so these packets were sent to an inner address directly.
      `${CHAIN.prerouting} -d ${INNER_RANGE} ! -i lo -j DROP`,
      `${CHAIN.output} -d ${INNER_RANGE} -j DROP`,
      ...(closed.length + reservedUdp.length > 0
        ? [...[CHAIN.prerouting, CHAIN.output].map((chain) => `${chain} -j ${CHAIN.first}`), ...exemptions]
        : []),
      ...closed.map((packets) => `${CHAIN.first} ${packets} -j DROP`),
      // A packet keeps the first zone that it gets.
      ...reservedUdp.map((packets) => `${CHAIN.first} ${packets} -g ${CHAIN.agent}`),
      `${CHAIN.prerouting} ! -p udp -j RETURN`,
      `${CHAIN.output} ! -p udp -j RETURN`,
      ...sortingRules(udp, addresses),
      // NAT decides once for each conntrack entry, and a UDP client can keep its entry alive for ever. Another zone has other entries.
      ...udp.flatMap((each) => atItsAddresses(CHAIN.agent, each, `-j CT --zone-orig ${each.zone}`)),
      ...udp.flatMap((each) => atItsAddresses(CHAIN.host, each, `-j CT --zone-orig ${each.zone + 1}`)),
    ],
    mangle: diverted.length > 0 ? misdirectedRules(ports, shared) : [],
  }
}

/**
 * Returns the rules that drop a connection for a reserved port that another program has redirected. If Docker uses `iptables-legacy` or
 * nftables itself, the kernel asks the NAT rules that were loaded last first, and no jump of ours can come before those.
 */
function misdirectedRules(ports: readonly RedirectedPort[], shared: Places['shared']): readonly string[] {
  const sources = shared ? [...PRIVATE_RANGES, ...shared.members] : []
  return [
    `POSTROUTING ! -d ${INNER_RANGE} -m conntrack --ctstate DNAT --ctdir ORIGINAL -j ${CHAIN.first}`,
    ...sources.map(
      (source) => `${CHAIN.first} -s ${source} -m conntrack --ctorigdst ${shared?.address} -j RETURN`,
    ),
    ...ports.flatMap(({ protocol, port, addresses, reservedAt = [] }) =>
      reservedAt
        .filter((address) => addresses.includes(address))
        .map(
          (address) =>
            `${CHAIN.first} -p ${protocol} -m conntrack --ctorigdst ${address} --ctorigdstport ${port} -j DROP`,
        ),
    ),
  ]
}

/** Returns a match for each address at which a port is reserved, among those that forward it or among the others. */
function reservations(ports: readonly RedirectedPort[], areForwarding: boolean): readonly string[] {
  return ports.flatMap((port) =>
    (port.reservedAt ?? [])
      .filter((address) => port.addresses.includes(address) === areForwarding)
      .map((address) => `-d ${address} ${match(port)} -m addrtype --dst-type LOCAL`),
  )
}

/** Returns the rules that pass each packet for a floating address of this host to the chain `agent` or `host`. */
function sortingRules(ports: readonly RedirectedPort[], addresses: readonly string[]): readonly string[] {
  return [
    `PREROUTING -j ${CHAIN.prerouting}`,
    `OUTPUT -j ${CHAIN.output}`,
    ...addresses.flatMap((address) => [
      `${CHAIN.prerouting} -d ${address} -m addrtype --dst-type LOCAL -g ${CHAIN.arriving}`,
      `${CHAIN.output} -d ${address} -m addrtype --dst-type LOCAL -g ${CHAIN.local}`,
    ]),
    // Docker leaves containers to its proxy, which is behind the firewall and answers UDP from another address.
    ...DOCKER_BRIDGES.map((bridge) => `${CHAIN.arriving} -i ${bridge} -g ${CHAIN.local}`),
    `${CHAIN.arriving} -m socket --nowildcard -g ${CHAIN.host}`,
    `${CHAIN.arriving} -g ${CHAIN.agent}`,
    // The kernel cannot look for the socket of an outgoing packet.
    ...ports.filter(({ isTaken }) => isTaken).map((each) => `${CHAIN.local} ${match(each)} -g ${CHAIN.host}`),
    `${CHAIN.local} -g ${CHAIN.agent}`,
  ]
}

function match({ protocol, port }: Port): string {
  return `-p ${protocol} --dport ${port}`
}
