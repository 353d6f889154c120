import { resolverAddress, timesToLive, timeToLive } from '../dns-values.ts'
import type { Given } from '../given.ts'
import { uniqueAddresses } from '../host-port.ts'
import type { Section } from '../setting.ts'
import type { Config } from '../types.ts'
import { domain, duration, flag, integer, list, listenAddress } from '../values.ts'

/** The settings below `dns`. */
export const DNS_SETTINGS = {
  'dns.listen': {
    kind: listenAddress(),
    default: '127.0.0.1:8600',
    flag: '--dns',
    doc: 'Address of the DNS interface, UDP and TCP. 0.0.0.0 and [::] mean every address of the interfaces of this host.',
    read: (config) => config.dns.listen,
  },
  'dns.domain': {
    kind: domain(),
    default: 'constellation',
    doc: 'Domain for which the DNS interface answers, besides "consul".',
    class: 'cluster',
    read: (config) => config.dns.domain,
  },
  'dns.only_passing': {
    kind: flag(),
    default: 'false',
    doc: 'Whether answers leave out instances with a warning. They always leave out critical ones.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.onlyPassing,
  },
  'dns.node_ttl': {
    kind: timeToLive(),
    default: '0s',
    doc: 'How long resolvers may keep answers about nodes.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.ttls.node,
  },
  'dns.service_ttl': {
    kind: timesToLive(),
    default: '{}: 0s for all',
    doc: 'How long resolvers may keep answers about services, by name. The longest matching prefix counts. Written "web=5s,*=1s" in the environment.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.ttls.service,
  },
  'dns.soa_min_ttl': {
    kind: timeToLive(),
    default: '0s',
    doc: 'How long resolvers may remember that a name does not exist.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.ttls.negative,
  },
  'dns.a_record_limit': {
    kind: integer(0, 1000),
    default: '0',
    doc: 'Most addresses of a service in one answer, drawn at random for each answer; 0 = all.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.addressesMax,
  },
  'dns.udp_answer_limit': {
    kind: integer(0, 1000),
    default: '0',
    doc: 'Most records in an answer over UDP to a client without EDNS. An answer with more is cut and marked as truncated. 0 = as many as fit.',
    class: 'cluster',
    reloadable: true,
    read: (config) => config.dns.udpAnswersMax,
  },
  'dns.recursors': {
    kind: list(resolverAddress()),
    default: '[]: other names are refused',
    doc: 'Resolvers to ask, in this order, for names outside the domain. Only clients with a private address get such answers.',
    reloadable: true,
    read: (config) => config.dns.recursors,
  },
  'dns.recursor_timeout': {
    kind: duration('100ms', '30s'),
    default: '2s',
    doc: 'How long each recursor may take to answer.',
    reloadable: true,
    read: (config) => config.dns.recursorTimeoutMs,
  },
} satisfies Section

/** The settings below `dns` with their defaults. */
export function dnsConfig(given: Given): Config['dns'] {
  const get = given.reader<typeof DNS_SETTINGS>()
  return {
    listen: get('dns.listen') ?? { host: '127.0.0.1', port: 8600 },
    domain: get('dns.domain') ?? 'constellation',
    onlyPassing: get('dns.only_passing') ?? false,
    ttls: {
      node: get('dns.node_ttl') ?? 0,
      service: get('dns.service_ttl') ?? {},
      negative: get('dns.soa_min_ttl') ?? 0,
    },
    addressesMax: get('dns.a_record_limit') ?? 0,
    udpAnswersMax: get('dns.udp_answer_limit') ?? 0,
    recursors: uniqueAddresses(get('dns.recursors') ?? []),
    recursorTimeoutMs: get('dns.recursor_timeout') ?? 2_000,
  }
}
