/* What NATS and MQTT have in common. */

import { DeliveryError } from '../errors.ts'
import type { NotifyMessage } from '../message.ts'

/** One message for a broker. */
export interface Publication {
  /** The same in each repeat. */
  readonly id: string
  /** The levels of its subject or topic. */
  readonly levels: readonly string[]
  readonly json: string
}

const UNREACHABLE = /^(ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|ETIMEDOUT)$/
const OF_CERTIFICATE = /CERT|SELF_SIGNED|UNABLE_TO_/

/** Returns one publication for a notice, or one for each event of a batch. */
export function publicationsOf({ id, time, cluster, body }: NotifyMessage): readonly Publication[] {
  const under = (...levels: string[]): readonly string[] => ['constellation', cluster, ...levels]
  if (body.type !== 'events')
    return [{ id, levels: under('notices', body.type), json: JSON.stringify({ id, time, cluster, ...body }) }]
  return body.events.map((event) => ({
    id: event.id,
    levels: under('events', event.type),
    json: JSON.stringify({ ...event, cluster }),
  }))
}

/** Words a failure of the connection by its code. The words of the broker are left out, because they may repeat the login. */
export function brokenConnection(error: unknown, signal: AbortSignal): DeliveryError {
  const { code, cause } = Object(error)
  const known = [code, Object(cause).code].find((each) => typeof each === 'string') ?? ''
  if (UNREACHABLE.test(known)) return new DeliveryError('NTF_UNREACHABLE', `the connection failed (${known})`)
  if (OF_CERTIFICATE.test(known))
    return new DeliveryError('NTF_FAILED', `the certificate of the broker is not accepted (${known})`)
  if (signal.aborted) return new DeliveryError('NTF_FAILED', 'it did not answer in time')
  return new DeliveryError('NTF_FAILED', 'the connection broke; check the port and the scheme')
}
