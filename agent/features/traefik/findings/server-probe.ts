import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { HostPort } from '../../../../discovery/host-port.ts'

/** A server that Traefik sends visitors to. */
export interface Server extends HostPort {
  /** The name under which visitors ask for it; null if it does not speak HTTP/1.1, so that only a connection is tried. */
  readonly site: string | null
  /** What is asked for. Default `/`. */
  readonly path?: string
  /** It speaks HTTPS. Its certificate is not verified, because the request has no secret. */
  readonly hasTls?: boolean
}

type Method = 'HEAD' | 'GET'

/** How a server has treated one visitor. */
export type ServerProbeOutcome =
  | { readonly kind: 'unreachable'; readonly how: string }
  | { readonly kind: 'mute'; readonly how: string }
  /** It has taken the request and ended the connection. */
  | { readonly kind: 'closed' }
  /** `status` is null if nothing was asked, or if the answer was not HTTP. */
  | { readonly kind: 'answered'; readonly status: number | null; readonly method: Method }

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'refused',
  EHOSTUNREACH: 'no route',
  ENETUNREACH: 'no route',
}

/** These say nothing about what a visitor gets. */
const NO_HEAD = [405, 501]

/** Connects, asks with `HEAD`, or with `GET` if the server lacks that method, and reads the status. Never rejects. */
export async function visit(server: Server, timeoutMs: number): Promise<ServerProbeOutcome> {
  const untilMs = performance.now() + timeoutMs
  const first = await ask(server, 'HEAD', timeoutMs)
  if (first.kind !== 'answered' || !NO_HEAD.includes(first.status ?? 0)) return first
  const second = await ask(server, 'GET', Math.max(1, untilMs - performance.now()))
  // The server has just answered, and the second request had only the rest of the time.
  return second.kind === 'answered' ? second : first
}

function ask(
  { host, port, site, path = '/', hasTls }: Server,
  method: Method,
  timeoutMs: number,
): Promise<ServerProbeOutcome> {
  return new Promise((resolve) => {
    const isSecured = hasTls && site !== null
    const socket = isSecured ? connectTls({ host, port, rejectUnauthorized: false }) : connect({ host, port })
    // A server may demand a client certificate or a name that only Traefik gives, and then says nothing about its application.
    const closed: ServerProbeOutcome = isSecured
      ? { kind: 'answered', status: null, method }
      : { kind: 'closed' }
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
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => fail(REASONS[code] ?? code, closed))
    socket.on('end', () => fail('closed', closed))
    socket.on('data', (chunk: Buffer) => {
      const [, status] = /^HTTP\/1\.\d (\d{3})/.exec(chunk.toString('latin1', 0, 12)) ?? []
      end({ kind: 'answered', status: status === undefined ? null : Number(status), method })
    })
    socket.on('connect', () => {
      isConnected = true
      if (site === null) end({ kind: 'answered', status: null, method })
      else
        socket.write(
          `${method} ${path} HTTP/1.1\r\nHost: ${site}\r\nUser-Agent: constellation\r\nConnection: close\r\n\r\n`,
        )
    })
  })
}
