import { cut, type Message, type Notice } from '../message.ts'

/** The title begins with the cluster, so never with a character that a user chose. */
export function titleOf({ cluster, body }: Message<Notice>): string {
  return cut(`[${cluster}] ${body.title}`, 200)
}

/** The title for mail programs and ntfy, which would decode an encoded word (RFC 2047) in the name of a service. */
export function subjectOf(message: Message<Notice>): string {
  return titleOf(message).replaceAll('=?', '= ?')
}

/** The text within a limit. The id always ends it, because people know a repeat by that. */
export function textOf({ id, body }: Message<Notice>, bytesMax: number, text = body.text): string {
  const footer = `\nid ${id}`
  return cut(text, bytesMax - footer.length) + footer
}

/** Title and text for a receiver that has one field for both. */
export function wholeOf(
  message: Message<Notice>,
  bytesMax: number,
  escaped = (text: string) => text,
): string {
  return textOf(message, bytesMax, escaped(`${titleOf(message)}\n${message.body.text}`))
}

/** Good news makes no sound. */
export function urgencyOf({ body: { type, severity } }: Message<Notice>): 'low' | 'normal' | 'high' {
  if (type === 'resolved' || type === 'update') return 'low'
  return severity === 'fail' ? 'high' : 'normal'
}
