import type { HostPort } from '../../../discovery/host-port.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { asDeliveryError, type DeliveryError } from '../errors.ts'
import type { Notice, NotifyMessage } from '../message.ts'
import { isBroker, type ReceiverOptions } from '../options.ts'
import { email } from './email.ts'
import { send } from './request.ts'
import { readSecret, readUrl } from './secrets.ts'
import { serverAt } from './server.ts'
import { SERVICES } from './services.ts'
import { webhook } from './webhook.ts'

/** The time for one attempt. */
export const ATTEMPT_MS = 15_000

/** Makes one attempt, and answers null if the receiver took the notification. Never rejects. */
export type Deliver = (
  receiver: ReceiverOptions,
  message: NotifyMessage,
  signal: AbortSignal,
) => Promise<DeliveryError | null>

/** Delivers from this node. It reads the secrets each time, so a changed file needs no reload. */
export const deliver: Deliver = async (receiver, message, signal) => {
  const late = new AbortController()
  const timer = setTimeout(() => late.abort(), ATTEMPT_MS)
  try {
    // Only the relay and the brokers are given batches, and they take any body.
    await (await open(receiver))(message as NotifyMessage<Notice>, AbortSignal.any([signal, late.signal]))
    return null
  } catch (error) {
    return asDeliveryError(error)
  } finally {
    clearTimeout(timer)
  }
}

/** What is wrong with the files of a receiver; null if nothing is. Sends nothing. */
export function whyUnusable(receiver: ReceiverOptions): Promise<string | null> {
  return open(receiver).then(
    () => null,
    (error) => asDeliveryError(error).message,
  )
}

/** The server to which a notification would go. @throws DeliveryError `NTF_UNUSABLE` */
export async function serverOf(receiver: ReceiverOptions, message: NotifyMessage): Promise<HostPort> {
  const { name } = receiver
  if (name === 'email' || isBroker(name)) return serverAt(new URL(receiver.url))
  if (name === 'heartbeat' || name === 'webhook' || name === 'relay')
    return serverAt(await readUrl(receiver.urlFile))
  return serverAt((await SERVICES[name](receiver))(message as NotifyMessage<Notice>).url)
}

async function open(
  receiver: ReceiverOptions,
): Promise<(message: NotifyMessage<Notice>, signal: AbortSignal) => Promise<void>> {
  const { name } = receiver
  if (name === 'email') return email(receiver)
  if (isBroker(name)) {
    if (receiver.secretFile !== '') await readSecret(receiver.secretFile)
    const publish =
      name === 'nats' ? (await import('./nats.ts')).sendToNats : (await import('./mqtt.ts')).sendToMqtt
    return (message, signal) => publish(receiver, message, signal)
  }
  if (name === 'heartbeat') {
    const url = await readUrl(receiver.urlFile)
    return (_, signal) => send({ url, method: 'GET', objection: heartbeatObjection }, signal)
  }
  if (name === 'webhook' || name === 'relay') {
    const signed = await webhook(receiver)
    return (message, signal) => send(signed(message), signal)
  }
  const requestOf = await SERVICES[name](receiver)
  return (message, signal) => send({ ...requestOf(message), objection: serviceObjection }, signal)
}

/** Why a heartbeat with this body in a 2xx did not count. The two texts are those of healthchecks.io. */
function heartbeatObjection(body: string): string | undefined {
  if (body.startsWith('OK (not found)')) return 'it knows no such check: correct its URL'
  if (body.startsWith('OK (rate limited)'))
    return 'it ignored the heartbeat as one too many: raise notify.heartbeat.every'
  return statedFailure(body)
}

/** The same for a push or chat service. None of them answers with HTML, but a login page or a web client in its place does. */
function serviceObjection(body: string): string | undefined {
  return /^\s*<(!doctype )?html/i.test(body) ? 'with a web page: check its URL' : statedFailure(body)
}

function statedFailure(body: string): string | undefined {
  return fieldsOf(parseJson(body)).ok === false ? 'its answer reports a failure: check its URL' : undefined
}
