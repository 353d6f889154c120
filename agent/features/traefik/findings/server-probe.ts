import { connect } from 'node:net'
import type { HostPort } from '../../../../discovery/host-port.ts'

/** A server that Traefik sends visitors to. */
export interface Server extends HostPort {
  /** The name under which visitors ask for it; null if it does not speak plain HTTP, so that only a connection is tried. */
  readonly site: string | null
}

/** How a server has treated one visitor. */
export type ServerProbeOutcome =
  | { readonly kind: 'unreachable'; readonly how: string }
  | { readonly kind: 'mute'; readonly how: string }
  /** It has taken the request and ended the connection. */
  | { readonly kind: 'closed' }
  /** `status` is null if nothing was asked, or if the answer was not HTTP. */
  | { readonly kind: 'answered'; readonly status: number | null }

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'refused',
  EHOSTUNREACH: 'no route',
  ENETUNREACH: 'no route',
}

/** Connects, asks for `HEAD /`, and reads the status. Never rejects. */
export function visit({ host, port, site }: Server, timeoutMs: number): Promise<ServerProbeOutcome> {
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    let isConnected = false
    const end = (outcome: ServerProbeOutcome): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve(outcome)
    }
    const fail = (how: string, connected: ServerProbeOutcome): void =>
      end(isConnected ? connected : { kind: 'unreachable', how })
    const mute: ServerProbeOutcome = { kind: 'mute', how: `no answer within ${timeoutMs / 1000} s` }
    // After a stall of this process, timers run before the events that have waited.
    const timer = setTimeout(() => setImmediate(fail, 'no answer', mute), timeoutMs)
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) =>
      fail(REASONS[code] ?? code, { kind: 'closed' }),
    )
    socket.on('end', () => fail('closed', { kind: 'closed' }))
    socket.on('data', (chunk: Buffer) => {
      const [, status] = /^HTTP\/1\.\d (\d{3})/.exec(chunk.toString('latin1', 0, 12)) ?? []
      end({ kind: 'answered', status: status === undefined ? null : Number(status) })
    })
    socket.on('connect', () => {
      isConnected = true
      if (site === null) end({ kind: 'answered', status: null })
      else
        socket.write(
          `HEAD / HTTP/1.1\r\nHost: ${site}\r\nUser-Agent: constellation\r\nConnection: close\r\n\r\n`,
        )
    })
  })
}
