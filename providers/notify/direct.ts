import { once } from 'node:events'
import { connect } from 'node:net'
import type { Timers } from '../../runtime/clock.ts'
import { within } from '../../runtime/wait.ts'
import { DeliveryError } from './errors.ts'
import type { NotifyMessage } from './message.ts'
import { isBroker, type ReceiverName, type ReceiverOptions } from './options.ts'
import { type Deliver, serverOf } from './receivers/deliver.ts'

const CONNECT_MS = 5000

interface DirectCollaborators {
  readonly timers: Timers
  /** How long a receiver must have been within reach before it is told. */
  readonly settleMs: () => number
  /** Whether no other node on this side could deliver. */
  readonly isAlone: () => boolean
}

/**
 * Delivery for a node without a quorum. When its cable is plugged in again, it reaches its receivers some seconds before it has
 * a leader, and would tell them of a failure that is over. So it waits after it has first reached a receiver. The return of the
 * quorum aborts the signal, and nothing is sent.
 */
export function afterQuorumCouldReturn(
  deliver: Deliver,
  { timers, settleMs, isAlone }: DirectCollaborators,
): Deliver {
  const reachedAt = new Map<ReceiverName, number>()
  return async (receiver, message, signal) => {
    const unreachable = await whyUnreachable(receiver, message, signal)
    if (unreachable !== null) {
      reachedAt.delete(receiver.name)
      return isAlone() ? unreachable : deliver(receiver, message, signal)
    }
    const since = reachedAt.get(receiver.name) ?? timers.now()
    reachedAt.set(receiver.name, since)
    const waitMs = since + settleMs() - timers.now()
    if (waitMs > 0 && !signal.aborted) await within(timers, waitMs, once(signal, 'abort'), () => [])
    if (signal.aborted) return new DeliveryError('NTF_UNREACHABLE', 'the attempt was given up')
    return deliver(receiver, message, signal)
  }
}

/** Opens a connection and closes it. Null if that works, or if only a whole attempt can tell. */
async function whyUnreachable(
  receiver: ReceiverOptions,
  message: NotifyMessage,
  signal: AbortSignal,
): Promise<DeliveryError | null> {
  const server = await serverOf(receiver, message).catch(() => null)
  const mayUseProxy =
    receiver.name !== 'email' && !isBroker(receiver.name) && process.env.NODE_USE_ENV_PROXY === '1'
  if (server === null || mayUseProxy) return null
  const ended = AbortSignal.any([signal, AbortSignal.timeout(CONNECT_MS)])
  const socket = connect({ ...server, signal: ended }).on('error', () => {})
  try {
    await once(socket, 'connect')
    return null
  } catch (error) {
    const code = ended.aborted ? 'ETIMEDOUT' : (error as NodeJS.ErrnoException).code
    return new DeliveryError('NTF_UNREACHABLE', `the connection failed (${code})`)
  } finally {
    socket.destroy()
  }
}
