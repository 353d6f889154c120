import { createHmac } from 'node:crypto'
import type { NotifyMessage } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import type { Request } from './request.ts'
import { mustHold, readSecret, readUrl } from './secrets.ts'

/** Requests as Standard Webhooks defines them. Each secret of the file signs, so that one can be replaced without a gap. */
export async function webhook({
  urlFile,
  secretFile,
}: ReceiverOptions): Promise<(message: NotifyMessage) => Request> {
  const url = await readUrl(urlFile)
  const keys = (await readSecret(secretFile)).split(/\s+/).map((secret) => {
    const key = /^whsec_([A-Za-z\d+/]{32,}={0,2})$/.exec(secret)?.[1]
    if (key === undefined)
      throw mustHold(secretFile, 'whsec_ followed by the output of `openssl rand -base64 32`')
    return Buffer.from(key, 'base64')
  })
  return ({ id, time, cluster, body: { type, ...data } }) => {
    const json = { type: `constellation.${type}`, timestamp: time, data: { cluster, ...data } }
    const seconds = String(Math.floor(Date.now() / 1000))
    const signed = `${id}.${seconds}.${JSON.stringify(json)}`
    const signatures = keys.map((key) => `v1,${createHmac('sha256', key).update(signed).digest('base64')}`)
    return {
      url,
      json,
      headers: { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': signatures.join(' ') },
    }
  }
}
