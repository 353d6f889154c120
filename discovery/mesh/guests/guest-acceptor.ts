import type {
  ConnectionEncrypter,
  MessageStream,
  MultiaddrConnection,
  SecureConnectionOptions,
} from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { hostOf } from '../address.ts'
import { MeshError } from '../errors.ts'
import { allowBytes } from '../handshake/byte-allowance.ts'
import type { HandshakeTurns } from '../handshake/handshake-turns.ts'
import type { Refusals } from '../refusals.ts'
import { GUEST_PROTOCOL, STRANGER_BYTES_MAX, Visit } from './visit.ts'

/** Talks with one guest. If it throws, the guest is cut off and counted as refused. */
export type GuestHandler = (visit: Visit) => Promise<void>

interface GuestDoorOptions {
  /** By the purpose that a guest names. */
  readonly handlers: ReadonlyMap<string, GuestHandler>
  /** How long a guest may take for one message. */
  readonly timeoutMs: number
}

interface GuestDoorCollaborators {
  readonly components: NoiseComponents
  readonly turns: HandshakeTurns
  readonly refusals: Refusals
}

/**
 * Receives guests on the mesh port. To libp2p a visit is a handshake that always fails. So the bounds of unfinished handshakes
 * hold for guests too, and no guest is ever connected.
 */
export class GuestAcceptor implements ConnectionEncrypter {
  readonly protocol = GUEST_PROTOCOL
  readonly #options: GuestDoorOptions
  readonly #with: GuestDoorCollaborators
  #noise: ConnectionEncrypter | undefined

  constructor(options: GuestDoorOptions, collaborators: GuestDoorCollaborators) {
    this.#options = options
    this.#with = collaborators
  }

  async secureOutbound(): Promise<never> {
    throw new MeshError('MSH_PROTOCOL', 'it does not speak the protocol of members')
  }

  async secureInbound(raw: MessageStream, options?: SecureConnectionOptions): Promise<never> {
    const { components, turns, refusals } = this.#with
    const { handlers, timeoutMs } = this.#options
    allowBytes(raw, STRANGER_BYTES_MAX)
    const signal = options?.signal ?? AbortSignal.timeout(timeoutMs)
    await turns.next(hostOf((raw as MultiaddrConnection).remoteAddr), raw, signal)
    this.#noise ??= noise()(components)
    const secured = await this.#noise.secureInbound(raw, { ...options, skipStreamMuxerNegotiation: true })
    const visit = new Visit({ self: components.peerId.toString(), timeoutMs }, { raw, secured })
    const handler = handlers.get(await visit.open())
    if (handler === undefined)
      throw new MeshError('MSH_PROTOCOL', 'a non-member connected for an unknown purpose')
    await handler(visit)
    refusals.excuse(raw)
    // The guest hangs up first. A reset from here could overtake the last message.
    await visit.receive().catch(() => {})
    throw new MeshError('MSH_CLOSED', 'a non-member connection has ended')
  }
}
