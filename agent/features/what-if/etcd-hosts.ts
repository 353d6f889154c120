import { lookup } from 'node:dns/promises'
import { canonicalHost, staysOnMachine } from '../../../discovery/agent-listeners.ts'
import type { CatalogNode } from '../../../discovery/catalog/types.ts'
import { abortable } from '../../../runtime/wait.ts'

const LOOKUP_MS = 2000

/** The hosts that have the address of each endpoint, by its URL; none for a machine outside. An endpoint that could be anywhere is absent. */
export type EtcdHosts = ReadonlyMap<string, readonly string[]>

/** Finds the hosts on which etcd runs, by their names and by the addresses that the catalog has of them. Never rejects. */
export async function etcdHostsOf(
  endpoints: readonly { readonly url: string }[],
  nodes: readonly Pick<CatalogNode, 'record'>[],
): Promise<EtcdHosts> {
  const records = nodes.map(({ record }) => record).filter(({ declared }) => declared === undefined)
  const hosts = new Map<string, readonly string[]>()
  const place = async (url: string): Promise<void> => {
    const host = canonicalHost(new URL(url).hostname) ?? ''
    if (records.some(({ name }) => name === host)) return void hosts.set(url, [host])
    const found = await abortable(lookup(host, { all: true }), AbortSignal.timeout(LOOKUP_MS))
    const addresses = found.map(({ address }) => address)
    // Behind a loopback address, each host may have its own member of etcd, or a proxy.
    if (addresses.some(staysOnMachine)) return
    const owners = records.filter(({ address, facts = {} }) =>
      [address, ...Object.values(facts).flatMap((fact) => fact.addresses)].some(
        (each) => each === host || addresses.includes(each),
      ),
    )
    hosts.set(
      url,
      owners.map(({ name }) => name),
    )
  }
  await Promise.allSettled(endpoints.map(({ url }) => place(url)))
  return hosts
}
