import { Resolver } from 'node:dns/promises'
import { glob, readFile } from 'node:fs/promises'
import type { DnsServer } from '../../../discovery/dns/server.ts'
import { formatHostPort } from '../../../discovery/host-port.ts'
import type { ResolverFacts } from '../rules/host.ts'
import { dialable, resolve } from './addresses.ts'

const RESOLVER_FILES = [
  '/etc/resolv.conf',
  '/etc/systemd/resolved.conf',
  '/etc/systemd/resolved.conf.d/*',
  '/etc/dnsmasq.conf',
  '/etc/dnsmasq.d/*',
  '/etc/NetworkManager/dnsmasq.d/*',
  '/etc/unbound/unbound.conf.d/*',
]

/** Asks the recursors, and the resolver of the host if somebody has set it up for the domain. */
export async function askResolvers(
  node: string,
  domain: string,
  server: Pick<DnsServer, 'address' | 'loops'>,
): Promise<ResolverFacts> {
  const listen = dialable(server.address())
  const [loops, file] = await Promise.all([server.loops(), fileNaming(domain)])
  const name = `${node}.node.${domain}`
  const isLost =
    file !== null && (await knows(formatHostPort(listen), name)) && (await resolve(`${name}.`)).length === 0
  return { domain, listen, looping: loops.map(formatHostPort), unresolved: isLost ? { name, file } : null }
}

async function fileNaming(domain: string): Promise<string | null> {
  for await (const file of glob(RESOLVER_FILES)) {
    const text = await readFile(file, 'utf8').catch(() => '')
    const words = text.replace(/^\s*[#;].*/gm, '').split(/[^\w.-]+/)
    if (words.some((word) => `.${word.replace(/\.$/, '')}`.endsWith(`.${domain}`))) return file
  }
  return null
}

function knows(server: string, name: string): Promise<boolean> {
  const resolver = new Resolver({ timeout: 500, tries: 1 })
  resolver.setServers([server])
  return Promise.any([resolver.resolve4(name), resolver.resolve6(name)]).then(
    () => true,
    () => false,
  )
}
