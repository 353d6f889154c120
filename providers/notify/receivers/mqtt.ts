import { connect, isIP } from 'node:net'
import { connect as connectSecurely } from 'node:tls'
import { ErrorWithReasonCode, MqttClient } from 'mqtt'
import { DeliveryError } from '../errors.ts'
import type { NotifyMessage } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import { brokenConnection, type Publication, publicationsOf } from './broker.ts'
import { readSecret } from './secrets.ts'
import { serverAt } from './server.ts'

/** By the reason codes of MQTT 5. A broker that knows only 3.1.1 answers 1. */
const REASONS: Readonly<Record<number, string>> = {
  1: 'the broker does not speak MQTT 5',
  129: 'its answer is not MQTT; check the port and the scheme',
  132: 'the broker does not speak MQTT 5',
  134: 'the broker refused the user or the password',
  154: 'the broker keeps no retained messages',
}
const NOT_AUTHORIZED = 135

/** Publishes a notice or a batch of events. @throws DeliveryError */
export function sendToMqtt(
  receiver: ReceiverOptions,
  message: NotifyMessage,
  signal: AbortSignal,
): Promise<void> {
  return publishToMqtt(receiver, publicationsOf(message), null, signal)
}

/**
 * Publishes in order with QoS 1, on a connection of its own. It speaks MQTT 5, because with 3.1.1 a broker also acknowledges what
 * its rules make it drop.
 * @param retainSeconds for how long the broker gives each message to new subscribers; null for not at all
 * @throws DeliveryError
 */
export async function publishToMqtt(
  { url, user, secretFile }: ReceiverOptions,
  publications: readonly Omit<Publication, 'id'>[],
  retainSeconds: number | null,
  signal: AbortSignal,
): Promise<void> {
  const login = user === '' ? {} : { username: user, password: await readSecret(secretFile) }
  const server = { ...serverAt(new URL(url)), signal, noDelay: true }
  const socket = url.startsWith('mqtts:')
    ? connectSecurely({ ...server, ...(isIP(server.host) === 0 && { servername: server.host }) })
    : connect(server)
  const client = new MqttClient(() => socket, {
    ...login,
    protocolVersion: 5,
    reconnectPeriod: 0,
    keepalive: 0,
  })
  const broken = Promise.withResolvers<never>()
  broken.promise.catch(() => {})
  socket.on('error', broken.reject)
  client.on('error', broken.reject).on('close', () => broken.reject(new Error('closed')))
  const retained = retainSeconds !== null && {
    retain: true,
    properties: { messageExpiryInterval: retainSeconds },
  }
  let refusal = 'the broker refused the user or the password'
  try {
    await Promise.race([new Promise((resolve) => client.once('connect', resolve)), broken.promise])
    for (const { levels, json } of publications) {
      refusal = `the broker does not let this user publish to ${levels.join('/')}`
      await Promise.race([
        client.publishAsync(levels.join('/'), json, { qos: 1, ...retained }),
        broken.promise,
      ])
    }
    await Promise.race([client.endAsync(), broken.promise]).catch(() => {})
  } catch (error) {
    if (!(error instanceof ErrorWithReasonCode)) throw brokenConnection(error, signal)
    const reason = error.code === NOT_AUTHORIZED ? refusal : (REASONS[error.code] ?? 'the broker refused')
    throw new DeliveryError('NTF_FAILED', `${reason} (${error.code})`)
  } finally {
    client.end(true)
    socket.destroy()
  }
}
