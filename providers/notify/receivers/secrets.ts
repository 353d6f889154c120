import { readSecretFile } from '../../public-dns/writing/secret-file.ts'
import { DeliveryError } from '../errors.ts'

/** @throws DeliveryError `NTF_UNUSABLE`, as all readers here do */
export function readSecret(path: string): Promise<string> {
  return readSecretFile(path, 'secret').catch((error: Error) => {
    throw new DeliveryError('NTF_UNUSABLE', error.message)
  })
}

/** A secret that fits into a header. */
export async function readToken(path: string): Promise<string> {
  const token = await readSecret(path)
  if (!/^[!-~]+$/.test(token)) throw mustHold(path, 'one token, without spaces')
  return token
}

/** A URL that is itself the secret. */
export async function readUrl(path: string): Promise<URL> {
  const text = await readSecret(path)
  const url = /^https?:\/\/\S+$/i.test(text) ? URL.parse(text) : null
  if (url === null) throw mustHold(path, 'one URL that begins with https:// or http://')
  return url
}

/** The error for a file with the wrong content. */
export function mustHold(path: string, what: string): DeliveryError {
  return new DeliveryError('NTF_UNUSABLE', `${path} must hold ${what}`)
}
