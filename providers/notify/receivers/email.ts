import { once } from 'node:events'
import { connect, isIPv6 } from 'node:net'
import { hostname as ownHostname } from 'node:os'
import { DeliveryError } from '../errors.ts'
import type { Notice, NotifyMessage } from '../message.ts'
import type { ReceiverOptions } from '../options.ts'
import { subjectOf, textOf } from './layout.ts'
import { readSecret } from './secrets.ts'
import { serverAt } from './server.ts'

const REASONS: Readonly<Record<string, string>> = {
  EAUTH: 'the server refused the user or the password',
  EENVELOPE: 'the server refused the sender',
  EMESSAGE: 'the server refused the message',
  ETLS: 'STARTTLS failed; for a server without TLS write smtp+plain://',
  ESOCKET: 'the connection broke; check the port, the scheme and the certificate of the server',
}
const NO_GREETING = 'the server sent no greeting; if it expects TLS at once, as on port 465, write smtps://'
const FULL_NAME = /^(?!localhost\.)([a-z\d-]+\.)+[a-z][a-z\d-]*$/i

/** What the server has answered to the recipients, in nodemailer's terms. */
interface Verdicts {
  readonly accepted?: readonly unknown[]
  readonly rejectedErrors?: readonly { readonly responseCode?: number | undefined }[] | undefined
}

/** Sends plain text over SMTP, on a connection of its own. A problem and its end make one thread. */
export async function email({
  url,
  user,
  secretFile,
  from,
  to,
}: ReceiverOptions): Promise<(message: NotifyMessage<Notice>, signal: AbortSignal) => Promise<void>> {
  const login = user === '' ? {} : { auth: { user, pass: await readSecret(secretFile) } }
  const { protocol } = new URL(url)
  const server = serverAt(new URL(url))
  const tls = {
    secure: protocol === 'smtps:',
    requireTLS: protocol === 'smtp:',
    ignoreTLS: protocol === 'smtp+plain:',
  }
  const [, domain = ''] = from.split('@')
  const reference = (id: string): string => `<${id}@${domain}>`
  return async (message, signal) => {
    const { createTransport } = await import('nodemailer')
    const { id, body, reached = [] } = message
    const rest = to.filter((address) => !reached.includes(address.toLowerCase()))
    if (rest.length === 0) return
    // nodemailer takes no signal, so it gets a socket that does.
    const connection = connect({ ...server, signal }).on('error', () => {})
    await once(connection, 'connect').catch(({ code }: NodeJS.ErrnoException) => {
      throw new DeliveryError(
        'NTF_UNREACHABLE',
        `the connection failed (${signal.aborted ? 'ETIMEDOUT' : code})`,
      )
    })
    const name = greetingName([ownHostname(), domain], connection.localAddress ?? '')
    const verdicts: Verdicts = await createTransport({ ...server, ...tls, ...login, name, connection })
      .sendMail({
        from,
        to: [...to],
        envelope: { from, to: rest },
        subject: subjectOf(message),
        text: textOf(message, 16_000),
        messageId: reference(id),
        ...(id === body.thread
          ? {}
          : { inReplyTo: reference(body.thread), references: reference(body.thread) }),
        headers: { 'Auto-Submitted': 'auto-generated' },
      })
      .catch((error: unknown) => {
        const { rejectedErrors, command } = Object(error)
        if (command === 'RCPT TO' && rejectedErrors?.length > 0) return { rejectedErrors }
        if (!tls.secure && connection.bytesRead === 0) throw new DeliveryError('NTF_FAILED', NO_GREETING)
        throw signal.aborted ? new DeliveryError('NTF_FAILED', 'it did not answer in time') : refusal(error)
      })
      .finally(() => connection.destroy())
    if (verdicts.rejectedErrors?.length) throw recipientsRefusal(verdicts, to.length)
  }
}

/** What follows EHLO (RFC 5321, 4.1.4): the first of `names` that is a full name, else our address of the connection. */
export function greetingName(names: readonly string[], address: string): string {
  const literal = isIPv6(address) ? `[IPv6:${address.replace(/%.*/, '')}]` : `[${address}]`
  return names.find((name) => FULL_NAME.test(name)) ?? literal
}

/** 4xx asks for another attempt. 530 asks for a login, and the mail can go once that is set up. */
function isFinal(responseCode = 0): boolean {
  return responseCode >= 500 && responseCode !== 530
}

function recipientsRefusal({ accepted = [], rejectedErrors = [] }: Verdicts, total: number): DeliveryError {
  const codes = [...new Set(rejectedErrors.map(({ responseCode }) => responseCode))]
  return new DeliveryError(
    codes.every(isFinal) ? 'NTF_REJECTED' : 'NTF_DEFERRED',
    `the server refused ${rejectedErrors.length} of ${total} recipients (${codes.join(', ')})`,
    0,
    accepted.map((address) => String(address).toLowerCase()),
  )
}

/** The words of the server are left out, because they may repeat the login. */
function refusal(error: unknown): DeliveryError {
  const { code, responseCode, command } = Object(error)
  const kind = command === 'DATA' ? 'EMESSAGE' : code
  return new DeliveryError(
    kind === 'EMESSAGE' && isFinal(responseCode) ? 'NTF_REJECTED' : 'NTF_FAILED',
    `${REASONS[kind] ?? 'the exchange with the server failed'} (${responseCode ?? code})`,
  )
}
