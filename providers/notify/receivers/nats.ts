import { JetStreamApiError, jetstream } from '@nats-io/jetstream'
import { connect, errors, type NatsConnection } from '@nats-io/transport-node'
import { formatHostPort } from '../../../discovery/host-port.ts'
import { abortable } from '../../../runtime/wait.ts'
import { DeliveryError } from '../errors.ts'
import type { NotifyMessage } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import { brokenConnection, publicationsOf } from './broker.ts'
import { readSecret } from './secrets.ts'
import { serverAt } from './server.ts'

const ANSWER_MS = 5000

/**
 * Publishes a notice or a batch of events in order, on a connection of its own. It needs a stream of JetStream, because plain NATS
 * acknowledges nothing, and drops what nobody subscribes to at that moment.
 * @throws DeliveryError
 */
export async function sendToNats(
  receiver: ReceiverOptions,
  message: NotifyMessage,
  signal: AbortSignal,
): Promise<void> {
  const { url, user, secretFile } = receiver
  const secret = secretFile === '' ? null : await readSecret(secretFile)
  const opening = connect({
    servers: formatHostPort(serverAt(new URL(url))),
    ...(secret !== null && (user === '' ? { token: secret } : { user, pass: secret })),
    ...(url.startsWith('tls:') && { tls: {} }),
    name: 'constellation',
    reconnect: false,
    timeout: ANSWER_MS,
  })
  let connection: NatsConnection | undefined
  let subject = ''
  try {
    connection = await abortable(opening, signal)
    for (const { id, levels, json } of publicationsOf(message)) {
      subject = levels.join('.')
      await abortable(jetstream(connection).publish(subject, json, { msgID: id, timeout: ANSWER_MS }), signal)
    }
  } catch (error) {
    throw refusalOf(error, connection === undefined ? null : subject) ?? brokenConnection(error, signal)
  } finally {
    void opening.then((opened) => opened.close()).catch(() => {})
  }
}

/** @param subject null before the connection is open */
function refusalOf(error: unknown, subject: string | null): DeliveryError | null {
  const failed = (why: string): DeliveryError => new DeliveryError('NTF_FAILED', why)
  const { cause } = Object(error)
  if (error instanceof errors.AuthorizationError) return failed('the broker refused the user or the password')
  if (subject === null) return null
  if (cause instanceof errors.PermissionViolationError)
    return failed(`the broker does not let this user publish to ${subject}, or subscribe to _INBOX.>`)
  if (error instanceof JetStreamApiError) return failed(`the stream refused ${subject} (${error.code})`)
  // With a plain subscriber but no stream, the server lets the request wait.
  const isUnanswered =
    error instanceof errors.TimeoutError || (cause instanceof errors.RequestError && cause.isNoResponders())
  return isUnanswered
    ? failed(`no stream takes ${subject}; create one for the subjects constellation.>`)
    : null
}
