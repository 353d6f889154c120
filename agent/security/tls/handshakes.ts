import type { Socket } from 'node:net'
import { createServer, type PeerCertificate, type Server, type TLSSocket } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from 'pino'
import type { Counter } from 'prom-client'
import type { TlsConfig } from '../../config/types.ts'
import type { Peer } from '../access/caller.ts'
import type { ServerSecrets, TlsCredentials } from './credentials.ts'

interface HandshakeOptions extends Pick<TlsConfig, 'clientCaFile' | 'clientAuth' | 'clientRoles'> {
  /** Most unfinished handshakes. The oldest one makes room for a new one. */
  readonly pendingMax: number
}

interface HandshakeCollaborators {
  readonly credentials: Pick<TlsCredentials, 'current'>
  /** Takes a connection whose handshake is done. */
  readonly serve: (socket: TLSSocket, client: Peer | null) => void
  readonly log: Logger
  readonly refused: Counter<'reason'>
}

const HANDSHAKE_MS = 10_000
const TLS_HANDSHAKE_BYTE = 0x16
/** How often the connections of clients with certificates are checked against their expiry and the authorities. */
const REVIEW_MS = 10_000

/** Turns accepted connections into TLS connections, and finds out who their clients are. */
export class Handshakes {
  readonly #with: HandshakeCollaborators
  readonly #server: Server
  /** By their addresses, the oldest first. */
  readonly #pending = new Map<string, { readonly socket: Socket; readonly deadline: NodeJS.Timeout }>()
  /** When the certificate of each connection expires. */
  readonly #certified = new Map<TLSSocket, number>()
  #options: HandshakeOptions
  #secrets: ServerSecrets | null = null
  #review: NodeJS.Timeout | undefined

  constructor(options: HandshakeOptions, collaborators: HandshakeCollaborators) {
    this.#options = options
    this.#with = collaborators
    // `#secured` refuses clients, with a text. Node would close the connection without a reason.
    const clients = { requestCert: options.clientCaFile !== null, rejectUnauthorized: false }
    this.#server = createServer({ ...clients, ALPNProtocols: ['http/1.1', 'http/1.0'] }, (socket) =>
      this.#secured(socket),
    )
    this.#server.on('tlsClientError', (err, socket) => {
      this.#with.refused.inc({ reason: 'handshake' })
      collaborators.log.debug({ err }, 'a TLS handshake failed')
      socket.destroy()
    })
  }

  /** Begins the handshake on a new connection. */
  accept(socket: Socket): void {
    this.#addPending(socket)
    socket.on('error', () => socket.destroy())
    socket.once('readable', () => {
      const first: Buffer | null = socket.read()
      if (first === null) return void socket.destroy()
      if (first[0] !== TLS_HANDSHAKE_BYTE) {
        return this.#refuse(socket, 'plain_http', '400 Bad Request', 'this port speaks HTTPS: use https://')
      }
      if (!this.#refresh()) {
        this.#with.refused.inc({ reason: 'no_certificate' })
        return void socket.destroy()
      }
      socket.unshift(first)
      this.#server.emit('connection', socket)
    })
  }

  /** Takes other roles. Clients with certificates have to connect again, so that none keeps a role that it has lost. */
  configure({ clientRoles }: Pick<TlsConfig, 'clientRoles'>): void {
    if (isDeepStrictEqual(clientRoles, this.#options.clientRoles)) return
    this.#options = { ...this.#options, clientRoles }
    this.#closeCertified()
  }

  /** Ends the unfinished handshakes. */
  close(): void {
    clearInterval(this.#review)
    for (const { socket } of this.#pending.values()) socket.destroy()
  }

  #addPending(socket: Socket): void {
    const [oldest] = this.#pending.keys()
    if (oldest !== undefined && this.#pending.size >= this.#options.pendingMax) {
      this.#with.refused.inc({ reason: 'too_many' })
      this.#takePending(oldest)?.destroy()
    }
    const ends = endsOf(socket)
    this.#pending.set(ends, { socket, deadline: setTimeout(() => socket.destroy(), HANDSHAKE_MS).unref() })
    socket.once('close', () => {
      if (this.#pending.get(ends)?.socket === socket) this.#takePending(ends)
    })
  }

  #takePending(ends: string): Socket | undefined {
    const pending = this.#pending.get(ends)
    this.#pending.delete(ends)
    clearTimeout(pending?.deadline)
    return pending?.socket
  }

  /** Gives the server the newest secrets; false if there are none. */
  #refresh(): boolean {
    const secrets = this.#with.credentials.current()
    if (secrets !== null && secrets !== this.#secrets) {
      this.#server.setSecureContext(secrets)
      if (secrets.ca !== this.#secrets?.ca) this.#closeCertified()
      this.#secrets = secrets
    }
    return secrets !== null
  }

  #secured(socket: TLSSocket): void {
    socket.on('error', () => socket.destroy())
    socket.disableRenegotiation()
    const { clientCaFile, clientAuth } = this.#options
    // A resumed session counts as authorized even without a certificate, and also after its certificate has expired.
    const certificate = socket.getPeerCertificate()
    const isShown = certificate?.raw !== undefined
    const expiry = isShown ? Date.parse(certificate.valid_to) : 0
    const isAccepted = isShown
      ? socket.authorized && expiry > Date.now()
      : clientCaFile === null || clientAuth === 'optional'
    if (isAccepted) {
      this.#takePending(endsOf(socket))
      this.#with.serve(socket, isShown ? this.#admit(socket, clientNames(certificate), expiry) : null)
      return
    }
    const why = isShown
      ? `the client certificate is not accepted: ${socket.authorizationError ?? 'CERT_HAS_EXPIRED'}`
      : 'a client certificate is required'
    this.#refuse(socket, 'client_certificate', '403 Forbidden', why)
  }

  #admit(socket: TLSSocket, names: readonly string[], expiry: number): Peer {
    const { clientRoles } = this.#options
    this.#certified.set(socket, expiry)
    socket.once('close', () => this.#certified.delete(socket))
    this.#review ??= setInterval(() => {
      this.#refresh()
      this.#closeCertified(Date.now())
    }, REVIEW_MS).unref()
    const known = names.filter((name) => Object.hasOwn(clientRoles, name))
    return {
      name: `cert:${known[0] ?? names[0] ?? ''}`,
      roles: [...new Set(known.flatMap((name) => clientRoles[name] ?? []))],
    }
  }

  #closeCertified(expiredBefore = Number.POSITIVE_INFINITY): void {
    for (const [socket, expiry] of this.#certified) if (expiry < expiredBefore) socket.destroy()
  }

  /** The connection stays among the pending ones, so its deadline ends it if the client does not. */
  #refuse(socket: Socket, reason: string, status: string, text: string): void {
    this.#with.refused.inc({ reason })
    const head = `HTTP/1.1 ${status}\r\nContent-Type: text/plain\r\nContent-Length: ${text.length + 1}\r\nConnection: close`
    socket.resume().end(`${head}\r\n\r\n${text}\n`)
  }
}

function endsOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`
}

/** The names in the certificate of a client: its common names, then its alternative names of the kinds DNS, URI and email. */
function clientNames({ subject, subjectaltname = '' }: PeerCertificate): readonly string[] {
  // Node writes a name with a comma or a quote as a JSON string and escapes the comma, so one name cannot pose as two.
  const alternatives = subjectaltname.split(', ').flatMap((entry) => {
    const name = /^(?:DNS|URI|email):(.+)$/s.exec(entry)?.[1]
    if (name === undefined) return []
    return name.startsWith('"') ? (JSON.parse(name) as string) : name
  })
  return [subject?.CN ?? [], alternatives].flat()
}
