import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { decodeAscii, EncodingError } from '../../runtime/encoding.ts'

/** A certificate with its intermediates, and its private key, both in PEM. */
export interface KeyPair {
  readonly cert: string
  readonly key: string
}

type FileSetting = 'tls.cert_file' | 'tls.key_file' | 'tls.client_ca_file'

const FILE_BYTES_MAX = 1024 * 1024

/** A file of a setting cannot be used. The message names the file and holds nothing of its content. */
export class CertificateFileError extends Error {
  readonly code = 'TLS_FILE'
  readonly setting: FileSetting

  constructor(setting: FileSetting, message: string) {
    super(message)
    this.name = 'CertificateFileError'
    this.setting = setting
  }
}

/** Reads a certificate and its key from these paths. @throws CertificateFileError also if they do not belong together */
export function readKeyPair(paths: { readonly cert: string; readonly key: string }): KeyPair {
  const cert = readCertificates('tls.cert_file', paths.cert)
  const key = read('tls.key_file', paths.key)
  try {
    if (new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) return { cert, key }
  } catch {
    throw new CertificateFileError('tls.key_file', `${paths.key} holds no PEM key without a passphrase`)
  }
  throw new CertificateFileError(
    'tls.key_file',
    `${paths.key} is not the key of the first certificate in ${paths.cert}`,
  )
}

/** Reads the authorities of clients. @throws CertificateFileError */
export function readClientCa(path: string): string {
  return readCertificates('tls.client_ca_file', path)
}

/** A text that changes when one of the files is written or replaced, also behind a symbolic link. */
export function fileVersions(paths: readonly string[]): string {
  const versions = paths.map((path) => {
    try {
      const { ino, ctimeMs, size } = statSync(path)
      return `${ino} ${ctimeMs} ${size}`
    } catch {
      return 'missing'
    }
  })
  return versions.join()
}

function readCertificates(setting: FileSetting, path: string): string {
  const text = read(setting, path)
  // Each one is parsed, because a file that is being written may end within an intermediate.
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*(?:-----END CERTIFICATE-----)?/g) ?? ['']
  try {
    return blocks.map((block) => new X509Certificate(block).toString()).join('')
  } catch {
    throw new CertificateFileError(setting, `${path} holds no complete PEM certificate`)
  }
}

function read(setting: FileSetting, path: string): string {
  try {
    const stats = statSync(path)
    if (stats.isFile() && stats.size <= FILE_BYTES_MAX) return decodeAscii(readFileSync(path))
  } catch (error) {
    if (error instanceof EncodingError) throw new CertificateFileError(setting, `${path}: ${error.message}`)
    const { code } = error as NodeJS.ErrnoException
    const why = code === 'ENOENT' ? 'does not exist' : `cannot be read by the user of the agent (${code})`
    throw new CertificateFileError(setting, `${path} ${why}`)
  }
  throw new CertificateFileError(setting, `${path} is not a file of at most 1 MiB`)
}
