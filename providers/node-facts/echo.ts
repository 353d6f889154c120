import type { NameResolver } from '../../discovery/health/probes/name-lookup.ts'
import { reason } from '../../discovery/health/probes/probe.ts'
import { canonical, type Family, isPublic } from './addresses.ts'
import { getText } from './get-text.ts'

/**
 * Asks all services from which address of this family they see this host. Answers the address that at least two of them tell,
 * and more than half of those that tell one.
 * @throws Error with what each service said. It names their hosts only, since a path may hold a token.
 */
export async function askEchoes(
  services: readonly string[],
  family: Family,
  names: NameResolver,
  signal: AbortSignal,
): Promise<string> {
  const route = { names: ofFamily(names, family) }
  const answers = await Promise.all(
    services.map(async (service) => {
      const url = new URL(service)
      try {
        const address = readEcho(await getText(url, route, signal), family)
        return { address, said: `${url.host}: ${address ?? `no public IPv${family} address`}` }
      } catch (error) {
        // The message of the system names the server's address. That varies, and each new text is sent to all nodes.
        const { code } = error as NodeJS.ErrnoException
        return { address: null, said: `${url.host}: ${String(code).startsWith('E') ? code : reason(error)}` }
      }
    }),
  )
  const told = answers.flatMap(({ address }) => address ?? [])
  for (const [address, { length }] of Map.groupBy(told, (address) => address)) {
    if (length >= 2 && length * 2 > told.length) return address
  }
  throw new Error(`too few echo services agree (${answers.map(({ said }) => said).join(', ')})`)
}

/** The address in the answer of an echo service; null unless the answer is one public address of this family. */
export function readEcho(body: string, family: Family): string | null {
  const address = canonical(body.trim())
  return address !== null && isPublic(address, family) ? address : null
}

function ofFamily(names: NameResolver, family: Family): NameResolver {
  return {
    async addresses(host, signal) {
      const addresses = (await names.addresses(host, signal)).filter((each) => each.family === family)
      if (addresses.length === 0) throw new Error(`not reachable over IPv${family}`)
      return addresses
    },
  }
}
