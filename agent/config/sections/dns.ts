import { resolverAddress, timesToLive, timeToLive } from '../dns-values.ts'
import type { Given } from '../given.ts'
import { uniqueAddresses } from '../host-port.ts'
import { described, settingsOf } from '../setting.ts'
import type { Config } from '../types.ts'
import { domain, duration, flag, integer, list, listenAddress } from '../values.ts'

const setting = settingsOf((config) => config.dns)
const shared = settingsOf((config) => config.dns, { class: 'cluster', reloadable: true })

/** The settings below `dns`. */
export const DNS_SETTINGS = {
  'dns.listen': setting(
    listenAddress(),
    '127.0.0.1:8600',
    'Address of the DNS interface, UDP and TCP. 0.0.0.0 and [::] mean every address of the interfaces of this host.',
    'listen',
    { flag: '--dns' },
  ),
  'dns.domain': setting(
    domain(),
    'constellation',
    'Domain for which the DNS interface answers, besides "consul".',
    'domain',
    { class: 'cluster' },
  ),
  'dns.only_passing': shared(
    flag(),
    'false',
    'Whether answers leave out instances with a warning. They always leave out critical ones.',
    'onlyPassing',
  ),
  'dns.node_ttl': shared(
    timeToLive(),
    '0s',
    'How long resolvers may keep answers about nodes.',
    ({ ttls }) => ttls.node,
  ),
  'dns.service_ttl': shared(
    timesToLive(),
    described('{}: 0s for all', {}),
    'How long resolvers may keep answers about services, by name. The longest matching prefix counts. Written "web=5s,*=1s" in the environment.',
    ({ ttls }) => ttls.service,
  ),
  'dns.soa_min_ttl': shared(
    timeToLive(),
    '0s',
    'How long resolvers may remember that a name does not exist.',
    ({ ttls }) => ttls.negative,
  ),
  'dns.a_record_limit': shared(
    integer(0, 1000),
    '0',
    'Most addresses of a service in one answer, drawn at random for each answer; 0 = all.',
    'addressesMax',
  ),
  'dns.udp_answer_limit': shared(
    integer(0, 1000),
    '0',
    'Most records in an answer over UDP to a client without EDNS. An answer with more is cut and marked as truncated. 0 = as many as fit.',
    'udpAnswersMax',
  ),
  'dns.recursors': setting(
    list(resolverAddress()),
    described('[]: other names are refused', []),
    'Resolvers to ask, in this order, for names outside the domain. Only clients with a private address get such answers.',
    'recursors',
    { reloadable: true },
  ),
  'dns.recursor_timeout': setting(
    duration('100ms', '30s'),
    '2s',
    'How long each recursor may take to answer.',
    'recursorTimeoutMs',
    { reloadable: true },
  ),
}

/** The settings below `dns` with their defaults. */
export function dnsConfig(given: Given): Config['dns'] {
  const dns = given.fields(DNS_SETTINGS)
  const get = given.reader(DNS_SETTINGS)
  const ttls = {
    node: get('dns.node_ttl'),
    service: get('dns.service_ttl'),
    negative: get('dns.soa_min_ttl'),
  }
  return { ...dns, ttls, recursors: uniqueAddresses(dns.recursors) }
}
