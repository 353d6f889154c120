/** One block of a PEM text (RFC 7468). */
export interface PemBlock {
  /** The words after BEGIN, such as `CERTIFICATE`. */
  readonly label: string
  /** Counted from 1. */
  readonly line: number
  /** Null if the block is cut off, or its content is not base64. */
  readonly der: Buffer | null
  /** Cipher and IV of a key in OpenSSL's traditional encryption (RFC 1421). */
  readonly dekInfo: string | null
}

/** Word processors and mail programs turn the hyphens into dashes, and fewer of them. */
const BOUNDARY = /[-\u2010-\u2015]{1,5} ?(BEGIN|END) ([A-Z0-9][A-Z0-9 #]{0,40}?) ?[-\u2010-\u2015]{1,5}/g
const DEK_INFO = /Proc-Type: ?4,ENCRYPTED\s+DEK-Info: ?([\w-]{1,32},[0-9A-Fa-f]{16,32})/

/**
 * The blocks of a text, whatever stands around them. They may be indented, quoted as in a mail, on one line, or inside a string
 * of JSON or of an env file, with `\n` for their line breaks.
 */
export function pemBlocks(text: string): readonly PemBlock[] {
  const blocks: PemBlock[] = []
  const boundaries = [...text.matchAll(BOUNDARY)]
  let line = 1
  let counted = 0
  for (const [at, { 0: whole, 1: kind, 2: label = '', index }] of boundaries.entries()) {
    if (kind !== 'BEGIN') continue
    for (; counted < index; counted++) if (text[counted] === '\n') line++
    const end = boundaries[at + 1]
    const isClosed = end?.[1] === 'END' && end[2] === label
    const body = isClosed
      ? text.slice(index + whole.length, end.index).replace(/\\[nr]|^[ \t]*>[> ]*/gm, '\n')
      : ''
    const der = fromBase64(body.replace(DEK_INFO, '').replaceAll('\\/', '/'))
    blocks.push({ label, line, der, dekInfo: DEK_INFO.exec(body)?.[1] ?? null })
  }
  return blocks
}

/** The bytes of base64 with any white space in it; null for an empty text or any other. */
export function fromBase64(text: string): Buffer | null {
  const letters = text.replace(/[\s\u200b]+/g, '').replace(/==?$/, '')
  return letters === '' || /[^A-Za-z0-9+/]/.test(letters) ? null : Buffer.from(letters, 'base64')
}

/** A block in the one form that every program reads. */
export function writePem({ label, der, dekInfo }: Omit<PemBlock, 'line'>): string {
  const headers = dekInfo === null ? '' : `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${dekInfo}\n\n`
  const body = der?.toString('base64').replace(/.{1,64}/g, '$&\n') ?? ''
  return `-----BEGIN ${label}-----\n${headers}${body}-----END ${label}-----\n`
}
