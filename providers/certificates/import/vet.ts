import type { KeyObject, X509Certificate } from 'node:crypto'
import { HOST_NAME_CHARS_MAX } from '../../../runtime/host-name.ts'
import { describeCertificate, namesOf, timeText } from '../certificate.ts'
import type { KeyedCertificate } from '../store.ts'
import { buildChain, type ChainContext } from './chain.ts'
import { keyId, keyWarning, publicDer, writeKey } from './keys.ts'
import { CHAIN_BYTES_MAX } from './limits.ts'
import { ImportRefusal } from './refusal.ts'
import { isSelfSigned, lapse, quotedName } from './x509.ts'

const FOR_SERVERS = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0']
const STAGING = /\(STAGING\)|^CN=Fake LE /m
const WEAK_SIGNATURE = /md[245]|sha-?1(?!\d)/i

/** A certificate that may be served, in PEM that was written anew. */
export interface VettedCertificate extends KeyedCertificate {
  /** The root in PEM, if one is known. It is not stored. */
  readonly root: string | null
  /** What the operator should know, although it is no reason to refuse. */
  readonly notes: readonly string[]
}

/** Checks that Traefik can serve a certificate with this key now, and that clients will take it. @throws ImportRefusal */
export function vet(leaf: X509Certificate, key: KeyObject, context: ChainContext): VettedCertificate {
  vetLeaf(leaf, context.nowMs)
  if (keyId(key) !== keyId(leaf.publicKey))
    throw new ImportRefusal(
      'wrong-key',
      'the key belongs to another certificate; give the key from which its request was made',
    )
  const keyText = writeKey(key)
  if (!leaf.raw.includes(publicDer(key)))
    throw unusable(
      'it spells out the parameters of its curve or compresses its key, which Traefik cannot read',
    )
  const { certificates, root, notes } = buildChain(leaf, context)
  const weak = certificates.find(
    (each) => WEAK_SIGNATURE.test(each.signatureAlgorithm ?? '') && !isSelfSigned(each),
  )
  if (weak !== undefined)
    throw unusable(
      `${quotedName(weak.subject)} is signed with ${weak.signatureAlgorithm}, which clients refuse`,
    )
  const chain = certificates.join('')
  if (chain.length > CHAIN_BYTES_MAX)
    throw new ImportRefusal(
      'limit',
      `with its chain it has more than ${CHAIN_BYTES_MAX} bytes; get certificates with fewer names`,
    )
  const warning = keyWarning(key)
  return {
    certificate: describeCertificate(chain),
    key: keyText,
    root: root?.toString() ?? null,
    notes: warning === null ? notes : [...notes, warning],
  }
}

/** The checks that need neither key nor chain. @throws ImportRefusal */
export function vetLeaf(leaf: X509Certificate, nowMs: number): void {
  const names = namesOf(leaf)
  const addNames = 'get one that lists its host names (openssl req -addext subjectAltName=DNS:example.com)'
  if (leaf.ca && names.length === 0) {
    const orNames = isSelfSigned(leaf)
      ? `. If it was meant for a server, it lacks a subject alternative name: ${addNames}`
      : ''
    throw new ImportRefusal(
      'authority',
      `it is the certificate of a CA; give the server's own, and keep the CA's key to yourself${orNames}`,
    )
  }
  // `openssl req -x509` marks all as CAs. That is harmless only where no root vouches for it.
  if (leaf.ca && !isSelfSigned(leaf))
    throw new ImportRefusal(
      'authority',
      'it has the rights of a CA, so Firefox refuses it and its key could sign for any name; have it issued with basicConstraints=CA:FALSE',
    )
  if (names.length === 0)
    throw new ImportRefusal(
      'no-names',
      `it has no subject alternative name, and clients ignore the common name; ${addNames}`,
    )
  if (STAGING.test(leaf.issuer ?? ''))
    throw new ImportRefusal(
      'staging',
      `it comes from the staging CA ${quotedName(leaf.issuer)}, which no browser trusts; order it from the production CA`,
    )
  if (leaf.validToDate.getTime() <= nowMs)
    throw new ImportRefusal('expired', `it ${lapse(leaf, nowMs)}; renew it`)
  if (lapse(leaf, nowMs) !== null)
    throw new ImportRefusal(
      'not-yet-valid',
      `it ${lapse(leaf, nowMs)}, and this host's clock shows ${timeText(nowMs)}; import it then, or set the clock`,
    )
  if (leaf.keyUsage?.some((usage) => FOR_SERVERS.includes(usage)) === false)
    throw unusable('it is not for servers: its extended key usage lacks serverAuth')
  if (leaf.serialNumber.startsWith('-'))
    throw unusable('its serial number is negative, which programs in Go refuse')
  if (names.some(({ length }) => length > HOST_NAME_CHARS_MAX))
    throw unusable(`one of its names has more than ${HOST_NAME_CHARS_MAX} characters`)
}

function unusable(reason: string): ImportRefusal {
  return new ImportRefusal('unusable-certificate', `${reason}; have it issued again`)
}
