import { hostname, networkInterfaces } from 'node:os'
import type { KeyPair } from '../../config/certificate-files.ts'
import { isWildcard } from '../../config/host-port.ts'
import type { Config } from '../../config/types.ts'
import { issueForServer } from './issue.ts'

interface OwnCertificateCollaborators {
  readonly authority: { pair(): KeyPair }
  readonly hosts: () => readonly string[]
  readonly wall: () => number
}

/**
 * Makes a function that answers the certificate of this node. It issues a new one after half of its lifetime, and when the
 * authority or the hosts have changed or the clock was set back. The function throws while there is no authority.
 */
export function ownCertificate(
  { name, lifetimeMs }: { readonly name: string; readonly lifetimeMs: number },
  { authority, hosts, wall }: OwnCertificateCollaborators,
): () => KeyPair {
  let last: { readonly pair: KeyPair; readonly basis: string; readonly at: number } | undefined
  return () => {
    const [root, names, now] = [authority.pair(), hosts(), wall()]
    const basis = [root.cert, ...names].join()
    if (last?.basis !== basis || now < last.at || now - last.at >= lifetimeMs / 2) {
      last = { pair: issueForServer(root, { name, now, lifetimeMs }, names), basis, at: now }
    }
    return last.pair
  }
}

/** The names and addresses under which clients reach this node now. */
export function ownHosts({ node, dns, http, tls, mesh, addresses }: Config): readonly string[] {
  const listen = (tls?.listen ?? http.listen).host
  const interfaces = isWildcard(listen)
    ? Object.values(networkInterfaces()).flatMap((each) => each ?? [])
    : []
  const hosts = [
    ...['localhost', '127.0.0.1', '::1', 'host.docker.internal', 'host.containers.internal'],
    ...[node.name, hostname(), `${node.name}.node.${dns.domain}`, `${node.name}.node.consul`],
    ...[listen, (mesh.advertise ?? mesh.listen).host, ...addresses.floating, ...(tls?.names ?? [])],
    // Each container adds a link-local address, which no client uses.
    ...interfaces.filter(({ scopeid }) => !scopeid).map(({ address }) => address),
  ].map((host) => host.toLowerCase().replace(/^\[|\]$|%.*|\.$/g, ''))
  return [...new Set(hosts)].filter((host) => !isWildcard(host))
}
