import { addressOrWay, byNetwork, interfaceOrRange, socksProxy, tcpTarget, webUrl } from '../fact-values.ts'
import type { Given } from '../given.ts'
import { settingsOf, unset } from '../setting.ts'
import type { FactsConfig } from '../types.ts'
import { duration, flag, list, path } from '../values.ts'

const ECHO_SERVICES_MAX = 8

const setting = settingsOf((config) => config.facts)

/** The settings of addresses and networks, below `node`. */
export const FACT_SETTINGS = {
  'node.public_ipv4': setting(
    addressOrWay(4),
    'auto',
    'IPv4 address at which visitors reach this node, or the way to find it. With auto, echo services are asked only if a DNS zone is configured.',
    'publicIpv4',
  ),
  'node.public_ipv6': setting(
    addressOrWay(6),
    'auto',
    'IPv6 address at which visitors reach this node, or the way to find it.',
    'publicIpv6',
  ),
  'node.echo_services': setting(
    list(webUrl()),
    'https://api64.ipify.org/, https://icanhazip.com/, https://ifconfig.me/ip',
    `Services that answer with the address of whoever asks: 2 to ${ECHO_SERVICES_MAX}, each on another server.`,
    'echoServices',
  ),
  'node.echo_interval': setting(
    duration('1s', '24h'),
    '5m',
    'How often the echo services are asked.',
    'echoIntervalMs',
  ),
  'node.networks': setting(
    byNetwork(interfaceOrRange()),
    '{}',
    'Networks that services may require. This node is in one while it has an address there.',
    'networks',
  ),
  'node.network_checks': setting(
    byNetwork(tcpTarget()),
    '{}',
    'What has to accept a TCP connection for a network of node.networks to count as working.',
    'networkChecks',
  ),
}

/** The settings below `providers.tailscale` and `providers.warp`. */
export const TUNNEL_SETTINGS = {
  'providers.tailscale': setting(
    flag(),
    'false',
    'Whether the agent watches Tailscale on this host. A mapping with the keys below means true.',
    (facts) => facts.tailscale !== null,
  ),
  'providers.tailscale.socket': setting(
    path(),
    '/var/run/tailscale/tailscaled.sock',
    'Socket of tailscaled.',
    (facts) => facts.tailscale?.socket,
  ),
  'providers.tailscale.interval': setting(
    duration('1s', '1h'),
    '10s',
    'How often tailscaled is asked.',
    (facts) => facts.tailscale?.intervalMs,
  ),
  'providers.warp': setting(
    flag(),
    'false',
    'Whether the agent checks that traffic leaves through Cloudflare WARP. A mapping with the keys below means true.',
    (facts) => facts.warp !== null,
  ),
  'providers.warp.url': setting(
    webUrl(),
    'https://www.cloudflare.com/cdn-cgi/trace',
    'The trace that tells whether a request came through WARP.',
    (facts) => facts.warp?.url,
  ),
  'providers.warp.proxy': setting(
    socksProxy(),
    unset(),
    'The way into the tunnel, for WARP in proxy mode or in a container.',
    (facts) => facts.warp?.proxy,
  ),
  'providers.warp.interval': setting(
    duration('1s', '1h'),
    '1m',
    'How often the trace is fetched.',
    (facts) => facts.warp?.intervalMs,
  ),
}

/** The configuration made from the settings that were found. Refuses what is wrong with them taken together. */
export function factsConfig(given: Given): FactsConfig {
  const facts = given.fields(FACT_SETTINGS)
  const { echoServices, networks, networkChecks } = facts
  const servers = new Set(echoServices.map((url) => new URL(url).host)).size
  if (
    !given.isRefused('node.echo_services') &&
    (servers < Math.max(2, echoServices.length) || servers > ECHO_SERVICES_MAX)
  ) {
    given.refuse(
      'node.echo_services',
      `two services have to agree: name 2 to ${ECHO_SERVICES_MAX}, each on another server`,
    )
  }
  for (const name of given.isRefused('node.networks') ? [] : Object.keys(networkChecks)) {
    if (!Object.hasOwn(networks, name))
      given.refuse('node.network_checks', `"${name}" is not in node.networks`)
  }
  const get = given.reader(TUNNEL_SETTINGS)
  const tailscale = {
    socket: get('providers.tailscale.socket'),
    intervalMs: get('providers.tailscale.interval'),
  }
  const warp = {
    url: get('providers.warp.url'),
    proxy: get('providers.warp.proxy'),
    intervalMs: get('providers.warp.interval'),
  }
  return {
    ...facts,
    tailscale: get('providers.tailscale') ? tailscale : null,
    warp: get('providers.warp') ? warp : null,
  }
}
