import { Resolver } from 'node:dns/promises'
import { HEADER_BYTES } from '../../../discovery/dns/reader.ts'
import { overTcp, overUdp } from '../../../discovery/dns/transport.ts'
import { formatHostPort, type HostPort } from '../../../discovery/host-port.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import { abortable } from '../../../runtime/wait.ts'
import type { Answer, RecordType } from '../../public-dns/rfc2136/wire.ts'

const wireModule = onFirstUse<typeof import('../../public-dns/rfc2136/wire.ts')>(
  import.meta,
  '../../public-dns/rfc2136/wire.ts',
)

import { canonicalName } from '../../public-dns/writing/records.ts'

/** The two ways to ask the DNS. */
export interface DnsQueries {
  /** Asks a name server itself, without recursion. @throws if it gives no usable answer */
  ask(server: HostPort, name: string, type: RecordType, signal: AbortSignal): Promise<Answer>
  /**
   * Asks a caching resolver; empty if there is no such record. It is never asked for a TXT record: it would remember that the record
   * is missing, and the CA may use the same one.
   * @throws if it gives no usable answer
   */
  resolve(name: string, type: 'NS' | 'CNAME' | 'A' | 'AAAA', signal: AbortSignal): Promise<readonly string[]>
}

const TIMEOUT_MS = 2000
const RESEND_MS = 500

/** Real queries. @param resolvers empty for those of the host */
export function networkQueries(resolvers: () => readonly HostPort[]): DnsQueries {
  return {
    async ask(server, name, type, outer) {
      const request = wireModule().encodeQuery(name, type)
      const bounded = (): AbortSignal => AbortSignal.any([outer, AbortSignal.timeout(TIMEOUT_MS)])
      const isResponse = (message: Buffer): boolean =>
        message.length >= HEADER_BYTES && message.readUInt16BE(0) === request.readUInt16BE(0)
      // TCP has no limit of size, but some firewalls pass only UDP.
      const message =
        (await overTcp(server, request, bounded()).catch(() => null)) ??
        (await overUdp(server, request, { signal: bounded(), isResponse, resendMs: RESEND_MS }))
      const answer = wireModule().decodeAnswer(message)
      if (answer.rcode !== 'NOERROR' && answer.rcode !== 'NXDOMAIN')
        throw new Error(`it answers ${answer.rcode}`)
      return answer
    },

    async resolve(name, type, signal) {
      const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 2 })
      if (resolvers().length > 0) resolver.setServers(resolvers().map(formatHostPort))
      try {
        const found = (await abortable(resolver.resolve(name, type), signal)) as string[]
        return found.map(canonicalName)
      } catch (error) {
        resolver.cancel()
        if (['ENOTFOUND', 'ENODATA'].includes((error as NodeJS.ErrnoException).code ?? '')) return []
        throw error
      }
    },
  }
}
