import dns, { type LookupOptions } from 'node:dns'
import { isIP } from 'node:net'
import type { Process } from '../kernel/process.ts'
import { type Replacement, refusals, replace } from './replace.ts'

const LOOKUP_MS = 0.5

function notFound(syscall: string, hostname: string): Error {
  return Object.assign(new Error(`${syscall} ENOTFOUND ${hostname}`), {
    code: 'ENOTFOUND',
    syscall,
    hostname,
  })
}

/** The addresses of a name, or an address itself. @throws Error `ENOTFOUND` */
export function addressesOf(
  { host, stack }: Process,
  name: string,
  syscall = 'getaddrinfo',
): readonly [string, ...string[]] {
  if (isIP(name)) return [name]
  const bare = name.replace(/\.$/, '')
  const near = name === 'localhost' ? ['127.0.0.1'] : stack.lookUp(bare)
  const [first, ...others] = near.length > 0 ? near : (host.world.network.names.get(bare) ?? [])
  if (first === undefined) throw notFound(syscall, name)
  return [first, ...others]
}

function answer<T>(process: Process, find: () => T): Promise<T> {
  return new Promise((resolve) => process.after(LOOKUP_MS, () => resolve(Promise.try(find))))
}

function lookup(
  process: Process,
  name: string,
  options?: LookupOptions,
): Promise<dns.LookupAddress | dns.LookupAddress[]> {
  return answer(process, () => {
    const all = addressesOf(process, name).map((address) => ({ address, family: isIP(address) }))
    return options?.all ? all : (all[0] as dns.LookupAddress)
  })
}

/** Makes every resolver answer from `Network.names`, which has only IPv4 addresses. */
export function replaceNames(): void {
  const queries: Record<string, Replacement> = {
    resolve4: (process, name: string) => answer(process, () => addressesOf(process, name, 'queryA')),
  }
  for (const type of ['6', 'Cname', 'Ns', 'Soa', 'Srv', 'Txt'])
    queries[`resolve${type}`] = (process, name: string) =>
      answer(process, () => Promise.reject(notFound(`query${type}`, name)))
  const { Resolver } = dns.promises
  replace(Resolver.prototype, { ...refusals(Resolver.prototype, 'dns.Resolver', []), ...queries })
  replace(dns.promises, {
    ...refusals(dns.promises, 'dns.promises', []),
    ...queries,
    lookup,
    getServers: () => [],
  })
  replace(dns, {
    ...refusals(dns, 'dns', ['getDefaultResultOrder']),
    getServers: () => [],
    lookup(process, name: string, ...rest: unknown[]) {
      const done = rest.pop() as (...results: unknown[]) => void
      lookup(process, name, rest[0] as LookupOptions).then(
        (found) => (Array.isArray(found) ? done(null, found) : done(null, found.address, found.family)),
        done,
      )
    },
  })
}
