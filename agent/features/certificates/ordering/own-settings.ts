import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { OrderSettings } from '../../../../providers/certificates/ordering/settings.ts'
import type { OrderProblem } from '../../../../providers/certificates/ordering/status.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import { decodeText } from '../../../../runtime/encoding.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { type CertificatesOptions, LETS_ENCRYPT } from '../settings.ts'

const LETS_ENCRYPT_STAGING = 'https://acme-staging-v02.api.letsencrypt.org/directory'

/**
 * Reads this node's ordering settings and the files that they name. Returns null while ordering is off. It never rejects: an
 * unusable file is reported in `problem`.
 */
export async function readOrderSettings(
  options: CertificatesOptions,
  { node, store }: { readonly node: string; readonly store: Pick<CertificateStore, 'canStore'> },
): Promise<OrderSettings | null> {
  const { email, directory, caFile, eabKeyId, eabKeyFile, profile, keyType, challenge } = options
  if (email === null) return null
  const problems: OrderProblem[] = []
  const unusable = (setting: string, why: string): null => {
    problems.push({
      code: 'order-file-unusable',
      message: `${node} cannot use certificates.${setting}: ${why}`,
    })
    return null
  }
  const read = async (setting: string, path: string | null, whyNot: (text: string) => string | null) => {
    if (path === null) return null
    try {
      const text = decodeText(await readFile(path)).trim()
      const why = whyNot(text)
      return why === null ? text : unusable(setting, `"${path}" ${why}`)
    } catch (error) {
      return unusable(setting, `"${path}" cannot be read (${Object(error).code ?? messageOf(error)})`)
    }
  }
  if (!store.canStore)
    problems.push({ code: 'order-needs-cluster-key', message: `${node} has no cluster key` })
  const roots = await read('ca_file', caFile, (text) =>
    isCertificate(text) ? null : 'has no certificate in PEM',
  )
  const hmacKey = await read('eab_key_file', eabKeyId && eabKeyFile, (text) =>
    /^[\w+/-]+={0,2}$/.test(text) ? null : 'is not one key in base64url',
  )
  if (eabKeyId !== null && eabKeyFile === null)
    unusable('eab_key_file', 'it is unset, and eab_key_id needs it')
  return {
    email,
    directory,
    roots,
    profile,
    keyType,
    challenge,
    problem: problems[0] ?? null,
    stagingDirectory: options.stagingDirectory ?? (directory === LETS_ENCRYPT ? LETS_ENCRYPT_STAGING : null),
    externalAccount: eabKeyId !== null && hmacKey !== null ? { keyId: eabKeyId, hmacKey } : null,
  }
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0
  } catch {
    return false
  }
}
