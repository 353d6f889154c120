import { once } from 'node:events'
import { connect } from 'node:net'
import { DeliveryError } from '../errors.ts'
import type { Message, Notice } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import { textOf, titleOf } from './layout.ts'
import { readSecret } from './secrets.ts'

const PORTS: Readonly<Record<string, number>> = { 'smtp:': 587, 'smtps:': 465, 'smtp+plain:': 25 }
const REASONS: Readonly<Record<string, string>> = {
  EAUTH: 'the server refused the user or the password',
  EENVELOPE: 'the server refused the sender or the recipients',
  EMESSAGE: 'the server refused the message',
  ETLS: 'STARTTLS failed; for a server without TLS write smtp+plain://',
  ESOCKET: 'the connection broke; check the port, the scheme and the certificate of the server',
}

/** Sends plain text over SMTP, on a connection of its own. A problem and its end make one thread. */
export async function email({
  url,
  user,
  secretFile,
  from,
  to,
}: ReceiverOptions): Promise<(message: Message<Notice>, signal: AbortSignal) => Promise<void>> {
  const login = user === '' ? {} : { auth: { user, pass: await readSecret(secretFile) } }
  const { protocol, hostname, port } = new URL(url)
  const server = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || PORTS[protocol]) }
  const tls = {
    secure: protocol === 'smtps:',
    requireTLS: protocol === 'smtp:',
    ignoreTLS: protocol === 'smtp+plain:',
  }
  const reference = (id: string): string => `<${id}@${from.split('@')[1]}>`
  return async (message, signal) => {
    const { createTransport } = await import('nodemailer')
    const { id, body } = message
    // nodemailer takes no signal, so it gets a socket that does.
    const connection = connect({ ...server, signal }).on('error', () => {})
    await once(connection, 'connect').catch(({ code }: NodeJS.ErrnoException) => {
      throw new DeliveryError(
        'NTF_UNREACHABLE',
        `the connection failed (${signal.aborted ? 'ETIMEDOUT' : code})`,
      )
    })
    const { rejected } = await createTransport({ ...server, ...tls, ...login, connection })
      .sendMail({
        from,
        to: [...to],
        // Mail programs would decode an encoded word (RFC 2047) in the name of a service.
        subject: titleOf(message).replaceAll('=?', '= ?'),
        text: textOf(message, 16_000),
        messageId: reference(id),
        ...(id === body.thread
          ? {}
          : { inReplyTo: reference(body.thread), references: reference(body.thread) }),
        headers: { 'Auto-Submitted': 'auto-generated' },
      })
      .catch((error: unknown) => {
        throw signal.aborted ? new DeliveryError('NTF_FAILED', 'it did not answer in time') : refusal(error)
      })
      .finally(() => connection.destroy())
    // Another attempt would repeat the message for the other recipients.
    if (rejected.length > 0)
      throw new DeliveryError(
        'NTF_REJECTED',
        `the server refused ${rejected.length} of ${to.length} recipients`,
      )
  }
}

/** The words of the server are left out, because they may repeat the login. */
function refusal(error: unknown): DeliveryError {
  const { code, responseCode } = Object(error)
  const isFinal = code === 'EMESSAGE' && responseCode >= 500
  return new DeliveryError(
    isFinal ? 'NTF_REJECTED' : 'NTF_FAILED',
    `${REASONS[code] ?? 'the exchange with the server failed'} (${responseCode ?? code})`,
  )
}
