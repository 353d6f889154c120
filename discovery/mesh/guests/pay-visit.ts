import type { ConnectionEncrypter, Ed25519PrivateKey, MessageStream } from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { createLibp2p } from 'libp2p'
import { parseAddress, resolveHost, toMultiaddr } from '../address.ts'
import { MeshError } from '../errors.ts'
import { allowBytes } from '../handshake/byte-allowance.ts'
import { GUEST_PROTOCOL, STRANGER_BYTES_MAX, Visit } from './visit.ts'

/** Why a visit did not begin. */
export type VisitObstacle =
  /** The machine refused the connection: nothing listens, or a firewall rejects it. */
  | 'refused'
  /** Nothing came back: the machine is off, or a firewall drops the packets. */
  | 'no_answer'
  /** There is no route, or the name has no address. */
  | 'unreachable'
  /** The port is open, but no agent talks there: another program, or an agent that hangs. */
  | 'no_agent'
  /** An agent answers, of a release that receives no guests. */
  | 'older_release'

const VISIT_MS_MAX = 120_000

const SENTENCES: Readonly<Record<VisitObstacle, string>> = {
  refused: 'the connection is refused',
  no_answer: 'nothing answers',
  unreachable: 'there is no route to it',
  no_agent: 'the port is open, but no agent answers',
  older_release: 'the agent there is of an older release',
}

/** A visit did not begin. */
export class ObstacleError extends MeshError {
  readonly obstacle: VisitObstacle

  constructor(address: string, obstacle: VisitObstacle, cause: unknown) {
    super('MSH_UNREACHABLE', `${address}: ${SENTENCES[obstacle]}`, { cause })
    this.obstacle = obstacle
  }
}

interface VisitOptions {
  /** host:port of a mesh. */
  readonly address: string
  readonly purpose: string
  /** Time to connect and to encrypt, and then for each message. */
  readonly timeoutMs: number
  /** Without one the guest has a new identity. */
  readonly privateKey?: Ed25519PrivateKey
}

/**
 * Visits a mesh port over a new connection, lets `talk` speak, and hangs up. It needs no running mesh.
 * @throws ObstacleError, and what `talk` throws
 */
export async function payVisit<T>(options: VisitOptions, talk: (visit: Visit) => Promise<T>): Promise<T> {
  const { address, purpose, timeoutMs, privateKey } = options
  const begun = Promise.withResolvers<Visit>()
  const ended = Promise.withResolvers<void>()
  const encrypter = (components: NoiseComponents): ConnectionEncrypter => ({
    protocol: GUEST_PROTOCOL,
    secureInbound: () => Promise.reject(new Error('a non-member connection does not listen')),
    secureOutbound: async (raw: MessageStream, settings) => {
      allowBytes(raw, STRANGER_BYTES_MAX)
      const secured = await noise()(components).secureOutbound(raw, {
        ...settings,
        skipStreamMuxerNegotiation: true,
      })
      const visit = new Visit({ self: components.peerId.toString(), timeoutMs }, { raw, secured })
      await visit.knock(purpose)
      begun.resolve(visit)
      await ended.promise
      // libp2p closes the connection of a handshake that fails.
      throw new Error('the non-member connection has ended')
    },
  })
  const host = await createLibp2p({
    ...(privateKey === undefined ? {} : { privateKey }),
    transports: [tcp()],
    connectionEncrypters: [encrypter],
    connectionMonitor: { enabled: false },
    connectionManager: { addressDialTimeout: VISIT_MS_MAX },
  })
  // The signal of a dial destroys its socket, so it must not fire during the visit.
  const late = new AbortController()
  const timer = setTimeout(() => late.abort(), timeoutMs)
  let isOpen = false
  const onProgress = ({ type }: { readonly type: string }): void => {
    isOpen ||= type.startsWith('upgrader:')
  }
  const dial = async (): Promise<void> => {
    const target = parseAddress(address)
    const addresses = (await resolveHost(target.host)).map((ip) => toMultiaddr(ip, target.port))
    await host.dial(addresses, { signal: late.signal, onProgress })
  }
  dial().catch((error: unknown) => begun.reject(new ObstacleError(address, obstacleOf(error, isOpen), error)))
  try {
    return await talk(await begun.promise.finally(() => clearTimeout(timer)))
  } finally {
    ended.resolve()
    await host.stop()
  }
}

function obstacleOf(failure: unknown, isOpen: boolean): VisitObstacle {
  const errors: unknown[] = failure instanceof AggregateError ? failure.errors : [failure]
  const text = errors.join()
  if (isOpen) return text.includes('could not negotiate') ? 'older_release' : 'no_agent'
  if (text.includes('ECONNREFUSED')) return 'refused'
  return /AbortError|TimeoutError|ETIMEDOUT/.test(text) ? 'no_answer' : 'unreachable'
}
