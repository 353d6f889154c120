import { readFile, stat } from 'node:fs/promises'
import { decodeText } from '../../../runtime/encoding.ts'
import { Denial } from './check-steps.ts'

const BYTES_MAX = 16 * 1024
/** `ProtectHome` and `PrivateTmp` of the unit hide these folders. */
const HIDDEN = /^\/(home|root|run\/user|tmp|var\/tmp)(?=\/)/
/** A token or a key in base64, where the name of its file belongs. */
const PASTED = /(?:[\w-]{40}|[\w+/]{22}==?)$/

/**
 * Reads a key or a token, without the white space around it.
 * @param noun what error messages call the content of the file
 * @throws DnsWriterError `DNS_DENIED`, whose message quotes nothing of the file
 */
export async function readSecretFile(path: string, noun = 'token or key'): Promise<string> {
  let why = `${path} is no plain file of at most ${BYTES_MAX} bytes; name the file with the ${noun}`
  try {
    const found = await stat(path)
    if (found.isFile() && found.size <= BYTES_MAX) {
      const secret = decodeText(await readFile(path)).trim()
      if (secret !== '') return secret
      why = `${path} is empty; put the ${noun} there`
    }
  } catch (error) {
    why = whyUnread(path, noun, error as NodeJS.ErrnoException)
  }
  throw new Denial('credentials', why)
}

function whyUnread(path: string, noun: string, { code, message }: NodeJS.ErrnoException): string {
  const folder = HIDDEN.exec(path)?.[0]
  const hint = folder === undefined ? '' : ` (the systemd unit hides ${folder}: use /etc/constellation)`
  if (code === 'ENOENT' && PASTED.test(path))
    return 'token_file or key_file seems to hold the secret itself; put it into a file and name that file'
  if (code === 'ENOENT') return `${path} does not exist; put the ${noun} there${hint}`
  if (code === 'EACCES')
    return `the agent may not read ${path}; under systemd give it the owner root:constellation and the mode 640${hint}`
  return `${path} cannot be read: ${message}`
}
