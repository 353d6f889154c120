import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { decodeAscii, EncodingError } from '../../../runtime/encoding.ts'
import { keyFromDer, keyId } from './keys.ts'
import { fromBase64, type PemBlock, pemBlocks, writePem } from './pem.ts'
import { ImportRefusal } from './refusal.ts'
import { certificateFromDer } from './x509.ts'

/** The certificates and private keys of a file, in its order. */
export interface KeyMaterial {
  readonly certificates: readonly X509Certificate[]
  readonly keys: readonly KeyObject[]
}

export interface MaterialReadOptions {
  /** How a command in a message names the file. */
  readonly file: string
  readonly passphrase?: string | undefined
}

const CERTIFICATE = /^(X509 |TRUSTED )?CERTIFICATE$/
const KEY = /^(RSA |EC |DSA |ENCRYPTED )?PRIVATE KEY$/
/** "-----BEGIN" in base64, as the secrets of Kubernetes have it. */
const ENCODED_PEM = /LS0tLS1CRUdJTi[A-Za-z0-9+/]+/g
const PKCS12 = /^30(80|81..|82....|83......)02010330/
const PKCS7 = /^30(80|81..|82....|83......)06092a864886f70d010702/
const ENCRYPTED_KEY = /^30(81..|82....)30..06(092a864886f70d0105|0a2a864886f70d010c01)/
const JAVA_KEYSTORE = /^(feedfeed|cececece)/
const ARCHIVE = /^(504b0304|1f8b08)/

const IMPORT = 'constellation certificates import'

/**
 * Reads PEM, DER, or either of them in base64. Both lists are empty for a file with anything else, such as a request.
 * @throws ImportRefusal if a certificate or key is damaged or encrypted, or the file must be converted first
 */
export function readMaterial(bytes: Buffer, options: MaterialReadOptions): KeyMaterial {
  const binary = readBinary(bytes, options)
  if (binary !== null) return binary
  const text = textOf(bytes)
  const blocks = pemBlocks(text)
  if (blocks.length > 0) return readBlocks(blocks, options)
  const decoded = fromBase64(text)
  const encoded =
    decoded === null ? (text.match(ENCODED_PEM) ?? []).map((each) => Buffer.from(each, 'base64')) : [decoded]
  return (decoded && readBinary(decoded, options)) ?? readBlocks(pemBlocks(encoded.join('\n')), options)
}

/** The text of a file in any usual encoding; empty if it is UTF-32, as binary files may seem to be. */
export function textOf(bytes: Buffer): string {
  try {
    return decodeAscii(bytes)
  } catch (error) {
    if (error instanceof EncodingError) return ''
    throw error
  }
}

function readBinary(bytes: Buffer, options: MaterialReadOptions): KeyMaterial | null {
  const { file } = options
  const head = bytes.subarray(0, 24).toString('hex')
  if (PKCS12.test(head))
    throw foreign(
      `it is PKCS #12; convert it: openssl pkcs12 -in ${file} -nodes | ${IMPORT} - (an old file also needs -legacy)`,
    )
  if (PKCS7.test(head)) throw pkcs7(`-inform DER -in ${file}`)
  if (JAVA_KEYSTORE.test(head))
    throw foreign(
      `it is a Java keystore; convert it: keytool -importkeystore -srckeystore ${file} -destkeystore site.p12 -deststoretype PKCS12, then openssl pkcs12 -in site.p12 -nodes | ${IMPORT} -`,
    )
  if (ARCHIVE.test(head)) throw foreign('it is an archive; unpack it, and import the folder')
  // DER begins with a sequence. OpenSSL would also find PEM in a text that begins with "0", but only its first block.
  if (bytes[0] !== 0x30 || bytes.includes('-----BEGIN ')) return null
  const certificate = certificateFromDer(bytes)
  if (certificate !== null) {
    if (bytes[certificate.raw.length] === 0x30)
      throw unreadable('it has more than one item in DER; give each in a file of its own')
    return { certificates: [certificate], keys: [] }
  }
  const label = ENCRYPTED_KEY.test(head) ? 'ENCRYPTED PRIVATE KEY' : 'PRIVATE KEY'
  if (label === 'PRIVATE KEY' && keyFromDer(bytes) === null) return null
  return readBlocks([{ label, line: 1, der: bytes, dekInfo: null }], options)
}

function readBlocks(blocks: readonly PemBlock[], options: MaterialReadOptions): KeyMaterial {
  const certificates: X509Certificate[] = []
  const keys: KeyObject[] = []
  for (const block of blocks) {
    const { label, der } = block
    if (label === 'PKCS7' || (der !== null && PKCS7.test(der.subarray(0, 24).toString('hex'))))
      throw pkcs7(`-in ${options.file}`)
    if (label === 'OPENSSH PRIVATE KEY')
      throw foreign(
        `it is a key in the format of OpenSSH; convert a copy of it: ssh-keygen -p -m PKCS8 -f ${options.file}`,
      )
    if (CERTIFICATE.test(label))
      certificates.push((der && certificateFromDer(der)) ?? damaged('certificate', block))
    else if (KEY.test(label)) keys.push(keyOf(block, options.passphrase))
  }
  return { certificates, keys }
}

function keyOf(block: PemBlock, passphrase: string | undefined): KeyObject {
  const { label, der, dekInfo } = block
  if (der === null) return damaged('key', block)
  const isEncrypted = dekInfo !== null || label.startsWith('ENCRYPTED')
  if (isEncrypted && passphrase === undefined)
    throw new ImportRefusal('passphrase', 'its key is encrypted; give the passphrase with --passphrase-file')
  try {
    const key = isEncrypted ? createPrivateKey({ key: writePem(block), passphrase }) : keyFromDer(der)
    // OpenSSL reads some keys whose public part it cannot write.
    if (key !== null && keyId(key) !== '') return key
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_OSSL_EVP_UNSUPPORTED')
      throw new ImportRefusal(
        'passphrase',
        'its key is encrypted with an old cipher; decrypt it: openssl pkey -provider legacy -provider default -in KEY',
      )
    if (isEncrypted)
      throw new ImportRefusal(
        'passphrase',
        'the passphrase does not open its key; check the file of --passphrase-file',
      )
  }
  return damaged('key', block)
}

function damaged(what: string, { line }: PemBlock): never {
  throw unreadable(`the ${what} that begins in line ${line} is cut off or damaged; copy it again`)
}

function pkcs7(input: string): ImportRefusal {
  return foreign(`it is PKCS #7; convert it: openssl pkcs7 -print_certs ${input} -out chain.pem`)
}

function unreadable(message: string): ImportRefusal {
  return new ImportRefusal('unreadable', message)
}

function foreign(message: string): ImportRefusal {
  return new ImportRefusal('format', message)
}
