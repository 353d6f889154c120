import { cut, type Notice, type NotifyMessage } from '../message.ts'

/** The title begins with the cluster, so never with a character that a user chose. */
export function titleOf({ cluster, body }: NotifyMessage<Notice>): string {
  return cut(`[${cluster}] ${body.title}`, 200)
}

/** The title for mail programs and ntfy, which would decode an encoded word (RFC 2047) in the name of a service. */
export function subjectOf(message: NotifyMessage<Notice>): string {
  return titleOf(message).replaceAll('=?', '= ?')
}

/** The text within a limit. The id always ends it, because people know a repeat by that. */
export function textOf({ id, body }: NotifyMessage<Notice>, bytesMax: number, text = body.text): string {
  const footer = `\nid ${id}`
  return cut(text, bytesMax - footer.length) + footer
}

/** Title and text for a receiver that has one field for both. */
export function wholeOf(
  message: NotifyMessage<Notice>,
  bytesMax: number,
  escaped = (text: string) => text,
): string {
  return textOf(message, bytesMax, escaped(`${titleOf(message)}\n${message.body.text}`))
}

/** Good news makes no sound. */
export function urgencyOf({ body: { type, severity } }: NotifyMessage<Notice>): 'low' | 'normal' | 'high' {
  if (type === 'resolved' || type === 'update' || type === 'news') return 'low'
  return severity === 'fail' ? 'high' : 'normal'
}
