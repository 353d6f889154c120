import type { ConnectionGater, MultiaddrConnection } from '@libp2p/interface'
import { hostOf, multiaddrToAddress } from '../address.ts'
import type { Refusals } from '../refusals.ts'
import { SocketConnection } from '../transport/socket-connection.ts'
import { allowBytes } from './byte-allowance.ts'

interface InboundGateOptions {
  /** Connections that may be open before their handshake is finished. */
  readonly unfinishedMax: number
  /** How many of those may come from one IP address. */
  readonly unfinishedPerHostMax: number
}

/** What a peer sends before the encryption begins takes 42 bytes. libp2p would answer any number of other proposals. */
const PROPOSAL_BYTES_MAX = 256

/**
 * Bounds the inbound connections whose handshake is not finished. Everybody can open these, also from the address of a member.
 * So at a bound no newcomer is refused: the oldest one is cut, of the host that has the most. A member is done in a moment,
 * while a stranger can only wait.
 */
export class InboundGate {
  readonly #options: InboundGateOptions
  readonly #refusals: Refusals
  /** By host, the oldest first. */
  readonly #unfinished = new Map<string, Set<MultiaddrConnection>>()

  constructor(options: InboundGateOptions, collaborators: { readonly refusals: Refusals }) {
    this.#options = options
    this.#refusals = collaborators.refusals
  }

  /** The hooks for libp2p. Every address may be dialled, since members announce their own. */
  gater(): ConnectionGater {
    return {
      denyDialMultiaddr: () => false,
      denyInboundConnection: (connection) => {
        const host = hostOf(connection.remoteAddr)
        this.#makeRoom(host)
        this.#unfinished.set(host, (this.#unfinished.get(host) ?? new Set()).add(connection))
        allowBytes(connection, PROPOSAL_BYTES_MAX)
        connection.addEventListener('close', () => {
          const hadTicket = connection instanceof SocketConnection && connection.isHandedOver
          if (this.#done(connection) && !hadTicket) {
            this.#refusals.unfinished(connection, multiaddrToAddress(connection.remoteAddr))
          }
        })
        return false
      },
      denyInboundEncryptedConnection: (_peer, connection) => {
        this.#done(connection)
        return false
      },
    }
  }

  #makeRoom(host: string): void {
    const { unfinishedMax, unfinishedPerHostMax } = this.#options
    if ((this.#unfinished.get(host)?.size ?? 0) >= unfinishedPerHostMax) this.#cutOldest(host)
    const counts = [...this.#unfinished].map(([from, { size }]) => ({ from, size }))
    if (counts.reduce((sum, { size }) => sum + size, 0) < unfinishedMax) return
    const busiest = counts.reduce((most, each) => (each.size > most.size ? each : most))
    this.#cutOldest(busiest.from)
  }

  #cutOldest(host: string): void {
    const [oldest] = this.#unfinished.get(host) ?? []
    if (oldest === undefined) return
    this.#done(oldest)
    this.#refusals.tooMany(host)
    oldest.abort(new Error('its host has too many connections without a finished handshake'))
  }

  /** Forgets a connection that is finished or closed. False if it was forgotten before. */
  #done(connection: MultiaddrConnection): boolean {
    const host = hostOf(connection.remoteAddr)
    const ofHost = this.#unfinished.get(host)
    const isKnown = ofHost?.delete(connection) === true
    if (ofHost?.size === 0) this.#unfinished.delete(host)
    return isKnown
  }
}
