import { randomBytes } from 'node:crypto'
import type { MessageStream, MultiaddrConnection, SecuredConnection } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { hostOf } from '../address.ts'
import { MeshError } from '../errors.ts'
import { allowBytes } from '../handshake/byte-allowance.ts'
import { NONCE_BYTES } from '../handshake/proof-messages.ts'
import type { PeerId } from '../types.ts'

/** What a guest proposes on the mesh port, instead of the protocol of members. */
export const GUEST_PROTOCOL = '/constellation/guest/1'
/** What the other end may send before it is trusted. The encryption and a proof take about 1,000 bytes. */
export const STRANGER_BYTES_MAX = 4_096
const TRUSTED_BYTES_MAX = 512 * 1024

/** One message of a visit. Nobody has checked its fields. */
export type GuestMessage = Readonly<Record<string, unknown>>
/** The guest dials, the host answers. */
type Role = 'guest' | 'host'

/**
 * A short encrypted conversation on the mesh port, in JSON messages. It never becomes a connection of the mesh, so a guest
 * reaches no channel and no gossip.
 */
export class Visit {
  /** The identity of the other end. The encryption has authenticated it. */
  readonly peer: PeerId
  /** The IP address of the other end. */
  readonly ip: string
  readonly #self: PeerId
  readonly #raw: MessageStream
  readonly #wire: ReturnType<typeof lpStream<MessageStream>>
  readonly #timeoutMs: number
  #context: readonly unknown[] = []

  constructor(
    options: { readonly self: PeerId; readonly timeoutMs: number },
    { raw, secured }: { readonly raw: MessageStream; readonly secured: SecuredConnection },
  ) {
    this.peer = secured.remotePeer.toString()
    this.ip = hostOf((raw as MultiaddrConnection).remoteAddr)
    this.#self = options.self
    this.#timeoutMs = options.timeoutMs
    this.#raw = raw
    this.#wire = lpStream(secured.connection, { maxDataLength: TRUSTED_BYTES_MAX })
  }

  /** Begins the visit as the guest. */
  async knock(purpose: string): Promise<void> {
    const nonce = randomBytes(NONCE_BYTES).toString('base64')
    this.send({ purpose, nonce })
    this.#context = [purpose, this.#self, nonce, this.peer, textOf((await this.receive()).nonce)]
  }

  /** Begins the visit as the host, and returns the purpose that the guest names. */
  async open(): Promise<string> {
    const hello = await this.receive()
    const purpose = textOf(hello.purpose)
    const nonce = randomBytes(NONCE_BYTES).toString('base64')
    this.send({ nonce })
    this.#context = [purpose, this.peer, textOf(hello.nonce), this.#self, nonce]
    return purpose
  }

  /** The bytes that one side signs. They name both identities and both nonces, so nobody can replay, reflect or relay a proof. */
  transcript(role: Role): Uint8Array {
    return Buffer.from(JSON.stringify([GUEST_PROTOCOL, role, ...this.#context]))
  }

  /** The other end has proved a secret, and may send large messages from now on. */
  trust(): void {
    allowBytes(this.#raw, TRUSTED_BYTES_MAX)
  }

  /** Never fails: the next `receive` notices a broken connection. */
  send(message: object): void {
    this.#wire.write(Buffer.from(JSON.stringify(message))).catch(() => {})
  }

  /** @throws MeshError `MSH_TIMEOUT`, or `MSH_CLOSED` when the other end hangs up or sends something else than a message. */
  async receive(timeoutMs: number = this.#timeoutMs): Promise<GuestMessage> {
    const signal = AbortSignal.timeout(timeoutMs)
    try {
      return { ...JSON.parse(Buffer.from((await this.#wire.read({ signal })).subarray()).toString()) }
    } catch {
      // The cause is left out, because an error of the parser quotes the message.
      if (signal.aborted) throw new MeshError('MSH_TIMEOUT', `no answer within ${timeoutMs} ms`)
      throw new MeshError('MSH_CLOSED', 'the other end has ended the connection')
    }
  }
}

/** A field of a message as text; empty if it is something else. */
export function textOf(field: unknown): string {
  return typeof field === 'string' ? field : ''
}

/** A field of a message that holds bytes in base64; empty if it is something else. */
export function bytesOf(field: unknown): Uint8Array {
  return Buffer.from(textOf(field), 'base64')
}

/** Bytes as a field of a message. */
export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}
