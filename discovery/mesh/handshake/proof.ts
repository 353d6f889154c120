import type {
  ConnectionEncrypter,
  MessageStream,
  MultiaddrConnection,
  SecureConnectionOptions,
  SecuredConnection,
} from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { lpStream } from '@libp2p/utils'
import { hostOf, multiaddrToAddress } from '../address.ts'
import { ANSWERED } from '../connections/dial-deadline.ts'
import { MeshError, SELF_DIAL } from '../errors.ts'
import type { RefusalReason } from '../metrics.ts'
import { withPrivateFields } from '../private-fields.ts'
import type { Refusals } from '../refusals.ts'
import { allowBytes } from './byte-allowance.ts'
import type { Keyring } from './cluster-key.ts'
import type { HandshakeTurns } from './handshake-turns.ts'
import {
  describe,
  type IdentityInUse,
  type RunCandidate,
  readAddress,
  TWIN_ADVICE,
} from './identity-guard.ts'
import {
  decodeHello,
  drawNonce,
  encodeHello,
  type Hello,
  levelIn,
  PROOF_VERSION,
  type ProofContext,
  type ProofRole,
  proofInput,
  sameCluster,
} from './proof-messages.ts'
import { type RunNote, splitNote, withNote } from './run-note.ts'

/** Decides which run of an agent may connect. */
export interface ProofRuns {
  /** The note this node sends about its own run. */
  readonly note: () => RunNote
  /** Whether this run of a member may connect: undefined if it may. */
  readonly admit: (candidate: RunCandidate) => Promise<IdentityInUse | undefined>
  /** A member refuses this node because its identity is in use there. */
  readonly refused: (at: string) => void
  /** The level that this node tells; null for none. */
  readonly level: number | null
  /** Both ends have accepted a connection. `level` is the one that the peer has told; null for none. */
  readonly met: (peer: string, level: number | null) => void
}

interface ProofOptions {
  readonly clusterName: string
  readonly keys: Keyring
  /** Time for the whole exchange, in milliseconds. */
  readonly timeoutMs: number
  /** Whether there is room for an inbound connection of this peer. */
  readonly admit: (peer: string, connection: MessageStream) => boolean
  readonly runs: ProofRuns
  readonly isRevoked: (peer: string) => boolean
}

type Wire = ReturnType<typeof lpStream<MessageStream>>
interface Side {
  readonly raw: MessageStream
  readonly remote: string
  readonly role: ProofRole
}
interface Reason {
  readonly reason: RefusalReason
  readonly text: string
  /** An error to log instead, once a minute for each key. */
  readonly line?: { readonly key: string; readonly sentence: string }
}
type HandshakeVerdict = (Reason & { readonly answer?: Uint8Array }) | undefined

/** What an agent names first when it dials another. */
export const MEMBER_PROTOCOL = '/constellation/noise'
// Enough for a proof with eight signatures, and some room.
const MESSAGE_BYTES_MAX = 512
// The encryption and the proof take about 1,000 bytes.
const HANDSHAKE_BYTES_MAX = 4_096
// A peer that has accepted us may send its first frames right after its last proof message.
const BUFFER_BYTES_MAX = 1024 * 1024
const ACCEPTED = 1
const REFUSED = 0
const FULL = 2
// These two are followed by the address where the identity is in use: IN_USE means that of the receiver, STANDS_BACK that of the sender.
const IN_USE = 3
const STANDS_BACK = 4
const REVOKED = 5

/**
 * Encrypts a connection with noise, then has both sides prove their membership before libp2p sees the connection. So no other
 * protocol is ever spoken with a peer that does not hold a key of this cluster.
 *
 * Inside the encrypted connection each side sends three messages: a hello (nonce, cluster tag); its proof, which is one HMAC
 * per cluster key over both peer ids, both nonces and its role; and its verdict on the other side. A side sends its own proof
 * before it judges, so that both operators learn what is wrong. It also waits for the other side's verdict, so that neither
 * side uses a connection that the other is about to close.
 *
 * The peer ids tie the proof to the encryption: noise has authenticated them, so a proof relayed by a man in the middle names
 * the wrong ids.
 */
export class MembershipProof implements ConnectionEncrypter {
  readonly protocol = MEMBER_PROTOCOL
  readonly #options: ProofOptions
  readonly #noise: ConnectionEncrypter
  readonly #self: string
  readonly #refusals: Refusals
  readonly #turns: HandshakeTurns

  constructor(
    options: ProofOptions,
    collaborators: {
      readonly components: NoiseComponents
      readonly refusals: Refusals
      readonly turns: HandshakeTurns
    },
  ) {
    this.#options = options
    this.#noise = noise()(collaborators.components)
    this.#self = collaborators.components.peerId.toString()
    this.#refusals = collaborators.refusals
    this.#turns = collaborators.turns
  }

  async secureOutbound(
    connection: MessageStream,
    options?: SecureConnectionOptions,
  ): Promise<SecuredConnection> {
    joinWrites(connection)
    allowBytes(connection, HANDSHAKE_BYTES_MAX)
    answered(options)
    return await this.#prove(
      connection,
      await this.#noise.secureOutbound(connection, options),
      options,
      'initiator',
    )
  }

  async secureInbound(
    connection: MessageStream,
    options?: SecureConnectionOptions,
  ): Promise<SecuredConnection> {
    joinWrites(connection)
    allowBytes(connection, HANDSHAKE_BYTES_MAX)
    const signal = options?.signal ?? AbortSignal.timeout(this.#options.timeoutMs)
    const host = hostOf((connection as MultiaddrConnection).remoteAddr)
    await this.#turns.next(host, connection, signal)
    const secured = await this.#noise.secureInbound(connection, options).catch((error: unknown) => {
      // An agent that expects another identity at this address hangs up as soon as it has seen ours.
      if (!signal.aborted) this.#refusals.noteStranger(host)
      throw error
    })
    return await this.#prove(connection, secured, options, 'responder')
  }

  async #prove(
    raw: MessageStream,
    secured: SecuredConnection,
    options: SecureConnectionOptions | undefined,
    role: ProofRole,
  ): Promise<SecuredConnection> {
    const remote = secured.remotePeer.toString()
    const timeout = AbortSignal.timeout(this.#options.timeoutMs)
    const signal = options?.signal === undefined ? timeout : AbortSignal.any([options.signal, timeout])
    const wire = lpStream(secured.connection, {
      maxDataLength: MESSAGE_BYTES_MAX,
      maxBufferSize: BUFFER_BYTES_MAX,
    })
    let verdict: HandshakeVerdict
    try {
      verdict = await this.#exchange(wire, { raw, remote, role }, signal)
    } catch (error) {
      if (remote === this.#self) throw itself(error)
      verdict = {
        reason: 'proof',
        text: timeout.aborted
          ? `it sent no proof of membership within ${this.#options.timeoutMs} ms`
          : 'it ended the connection before it had proved its membership',
      }
    }
    // Unwrapping gives back the bytes that follow the peer's last message: the first ones of the multiplexer.
    if (verdict === undefined) return { ...secured, connection: wire.unwrap() }
    const { remoteAddr } = raw as MultiaddrConnection
    const isForeign = verdict.reason === 'wrong_key' || verdict.reason === 'wrong_cluster'
    if (role === 'responder' && isForeign && !this.#options.isRevoked(remote))
      this.#refusals.noteStranger(hostOf(remoteAddr))
    throw this.#refusals.refuse({
      ...verdict,
      connection: raw,
      direction: role === 'initiator' ? 'outbound' : 'inbound',
      host: hostOf(remoteAddr),
      address: multiaddrToAddress(remoteAddr),
    })
  }

  async #exchange(wire: Wire, side: Side, signal: AbortSignal): Promise<HandshakeVerdict> {
    const { raw, remote, role } = side
    const nonce = drawNonce(this.#options.runs.level)
    await wire.write(encodeHello(nonce, this.#options.clusterName), { signal })
    const hello = decodeHello((await wire.read({ signal })).subarray())
    if (hello === undefined) return { reason: 'proof', text: 'it does not speak the membership proof' }
    if (hello.version !== PROOF_VERSION) {
      const text = `it speaks version ${hello.version} of the membership proof, we speak ${PROOF_VERSION}`
      return await this.#refuseStranger(wire, { reason: 'version', text }, signal)
    }

    const here = { peer: this.#self, nonce }
    const there = { peer: remote, nonce: hello.nonce }
    const context: ProofContext = {
      clusterName: this.#options.clusterName,
      initiator: role === 'initiator' ? here : there,
      responder: role === 'initiator' ? there : here,
    }
    const { keys, runs } = this.#options
    await wire.write(withNote(keys.sign(proofInput(context, role)), runs.note()), { signal })
    const { signatures, note } = splitNote((await wire.read({ signal })).subarray())
    const otherRole = role === 'initiator' ? 'responder' : 'initiator'
    const stranger = this.#judge(hello, proofInput(context, otherRole), signatures)
    if (stranger !== undefined) return await this.#refuseStranger(wire, stranger, signal)
    if (this.#options.isRevoked(remote))
      return await this.#refuseStranger(
        wire,
        { reason: 'revoked', text: `its identity ${remote} is revoked` },
        signal,
      )
    // A member may send its first frames before this node has read its verdict.
    allowBytes(raw, null)
    const verdict = await this.#judgeRun({ peer: remote, note, raw })
    if (verdict === undefined && role === 'responder' && !this.#options.admit(remote, raw)) {
      const text =
        'this node has as many connections as it may have (mesh.connections_max, mesh.on_demand_max)'
      return await this.#conclude(wire, side, { reason: 'full', text }, signal)
    }
    const conclusion = await this.#conclude(wire, side, verdict, signal)
    if (conclusion === undefined) runs.met(remote, levelIn(hello.nonce))
    return conclusion
  }

  /** What is wrong with a peer that has not proved its membership. */
  #judge(hello: Hello, input: Uint8Array, proof: Uint8Array): Reason | undefined {
    if (!sameCluster(hello, this.#options.clusterName)) {
      const text = `it belongs to another cluster (we are "${this.#options.clusterName}")`
      return { reason: 'wrong_cluster', text }
    }
    if (!this.#options.keys.verify(input, proof)) {
      const text = 'it does not hold our cluster key (check cluster.key_file on both sides)'
      return { reason: 'wrong_key', text }
    }
    return undefined
  }

  /** Refuses a second run of a peer while its first run is alive, and refuses every peer while this node is such a second run. */
  async #judgeRun(candidate: RunCandidate): Promise<HandshakeVerdict> {
    const { runs } = this.#options
    const { peer, note } = candidate
    const second = describe(candidate)
    if (peer === this.#self) {
      const own = runs.note()
      if (note === undefined || note.run === own.run) throw itself()
      const sentence = `the identity of this node (${peer}) runs elsewhere too: at ${second}. ${TWIN_ADVICE}`
      return inUse(`${peer} ${second}`, {
        text: 'it has the identity of this node',
        sentence,
        answer: [IN_USE, own.address],
      })
    }
    const found = await runs.admit(candidate)
    if (found === undefined) return undefined
    if (found.seen === 'back') {
      const text = `the identity of this node was in use at ${found.at} a moment ago, so it yields`
      return { reason: 'identity_in_use', text, answer: answer(STANDS_BACK, found.at) }
    }
    const sentence = `one identity runs twice: ${peer} is connected at ${found.at}, and ${second} has it too and is refused. ${TWIN_ADVICE}`
    return inUse(`${peer} ${second}`, {
      text: `its identity is in use at ${found.at}`,
      sentence,
      answer: [IN_USE, found.at],
    })
  }

  /** The reason why a member refuses this node, from its verdict. */
  #refusedBy({ raw, remote, role }: Side, theirs: Uint8Array): Reason {
    if (theirs[0] === FULL) {
      const text =
        'it has as many connections as it may have (mesh.connections_max, mesh.on_demand_max there)'
      return { reason: 'full', text }
    }
    if (theirs[0] === REVOKED)
      return {
        reason: 'revoked',
        text: 'it has revoked this node, which can only join again with an empty data_dir',
      }
    const at = readAddress(theirs.subarray(1))
    if (theirs[0] === STANDS_BACK) {
      const text = `its identity was in use at ${at} a moment ago, so it yields`
      return { reason: 'identity_in_use', text }
    }
    if (theirs[0] === IN_USE) {
      const by = multiaddrToAddress((raw as MultiaddrConnection).remoteAddr)
      // If two runs of one identity meet, the one that dialled stands back: the other one may have been there alone.
      if (remote !== this.#self || role === 'initiator') this.#options.runs.refused(at)
      const sentence = `the identity of this node (${this.#self}) runs elsewhere too: at ${at}, and the member at ${by} refuses this node. ${TWIN_ADVICE}`
      return inUse(this.#self, { text: `our identity is in use at ${at}`, sentence })
    }
    return {
      reason: 'refused_us',
      text: 'it does not accept our cluster key (check cluster.key_file on both sides)',
    }
  }

  /**
   * Sends our verdict to a peer that is no member. Waits for its verdict, because closing at once would reset the
   * connection and the peer might never read our proof. But whatever it says, it does not count.
   */
  async #refuseStranger(wire: Wire, reason: Reason, signal: AbortSignal): Promise<Reason> {
    try {
      await wire.write(Uint8Array.of(reason.reason === 'revoked' ? REVOKED : REFUSED), { signal })
      await wire.read({ signal })
    } catch {
      // It has closed the connection, or says nothing.
    }
    return reason
  }

  /** Sends our verdict to a member and reads its verdict, even if we refuse it: it may tell this node to stand back. */
  async #conclude(
    wire: Wire,
    side: Side,
    verdict: HandshakeVerdict,
    signal: AbortSignal,
  ): Promise<HandshakeVerdict> {
    try {
      const code = verdict === undefined ? ACCEPTED : verdict.reason === 'full' ? FULL : REFUSED
      await wire.write(verdict?.answer ?? Uint8Array.of(code), { signal })
      const theirs = (await wire.read({ signal })).subarray()
      if (theirs.length === 1 && theirs[0] === ACCEPTED) return verdict
      const reason = this.#refusedBy(side, theirs)
      return verdict === undefined || (verdict.line === undefined && reason.line !== undefined)
        ? reason
        : verdict
    } catch (error) {
      if (verdict !== undefined) return verdict
      throw error
    }
  }
}

function itself(cause?: unknown): MeshError {
  return new MeshError('MSH_SELF', SELF_DIAL, { cause })
}

function answer(code: number, address: string): Uint8Array {
  return Buffer.concat([Uint8Array.of(code), Buffer.from(address)])
}

function inUse(
  key: string,
  of: {
    readonly text: string
    readonly sentence: string
    readonly answer?: readonly [code: number, address: string]
  },
): Reason & { readonly answer?: Uint8Array } {
  const { text, sentence } = of
  const reason: Reason = { reason: 'identity_in_use', text, line: { key, sentence } }
  return of.answer === undefined ? reason : { ...reason, answer: answer(...of.answer) }
}

/** Reports to the dial that the peer has answered. libp2p passes the options of the dial on, with its progress listener. */
function answered(options: SecureConnectionOptions | undefined): void {
  const { onProgress } = withPrivateFields<{ onProgress(event: { readonly type: string }): void }>(
    'libp2p',
    options,
    { onProgress: 'function' },
  )
  onProgress({ type: ANSWERED })
}

/**
 * Makes every encrypted packet one write. Noise passes the two-byte length and the data as separate buffers, and the TCP
 * transport writes each buffer separately: two system calls and, without Nagle, two packets for every small message.
 */
function joinWrites(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(data.subarray())
}
