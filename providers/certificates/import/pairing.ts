import type { KeyObject, X509Certificate } from 'node:crypto'
import { abridged } from '../../../runtime/text.ts'
import { type Certificate, describeCertificate, namesOf } from '../certificate.ts'
import { type ChainContext, Issuers } from './chain.ts'
import { keyId } from './keys.ts'
import type { KeyMaterial } from './material.ts'
import { attempt, ImportRefusal } from './refusal.ts'
import { type VettedCertificate, vet, vetLeaf } from './vet.ts'
import { isSelfSigned, nameOf } from './x509.ts'

/** The content of a file, with the name that messages give it. */
export interface NamedKeyMaterial extends KeyMaterial {
  readonly name: string
}

/** What became of a certificate, or of a key without one. */
export interface PairingResult {
  readonly source: string
  /** What a message calls it. */
  readonly subject: string
  /** Null for a key. */
  readonly leaf: Certificate | null
  readonly result: VettedCertificate | ImportRefusal
  /** It is refused, but nobody can have meant it, such as the key of the CA beside the certificates that it signed. */
  readonly isIncidental: boolean
}

interface Found<T> {
  readonly source: string
  readonly item: T
}

/** Finds the key and the issuers of each server's certificate, wherever they are in these files, and vets it. */
export function pair(
  sources: readonly NamedKeyMaterial[],
  rest: Omit<ChainContext, 'given'>,
): readonly PairingResult[] {
  const certificates = distinct(
    sources,
    (each) => each.certificates,
    (each) => each.fingerprint256,
  )
  const keys = distinct(sources, (each) => each.keys, keyId)
  const all = [...certificates.values()]
  const context = { ...rest, given: new Issuers(all.map(({ item }) => item)) }
  // A self-signed certificate that was made again for its key has not issued its predecessor.
  const signers = new Set(
    all.flatMap(({ item }) =>
      context.given.of(item).filter(({ publicKey }) => !publicKey.equals(item.publicKey)),
    ),
  )
  const ends = all.filter(({ item }) => !signers.has(item))
  const [strays, leaves] = [
    ends.filter(({ item }) => isNamelessCa(item)),
    ends.filter(({ item }) => !isNamelessCa(item)),
  ]
  // Where nothing else is given, a CA must be what the operator meant.
  const meant = leaves.length > 0 ? leaves : strays
  const owned = new Set(all.map(({ item }) => keyId(item.publicKey)))
  const spareKeys = [...keys].filter(([id]) => !owned.has(id)).map(([, key]) => key)

  const paired = meant.map(({ source, item: leaf }): PairingResult => {
    const result = attempt(() => {
      const key = keys.get(keyId(leaf.publicKey))
      const hasStrayCa = strays.some((stray) => meant.length === 1 || stray.source === source)
      if (key !== undefined) return vet(leaf, key.item, { ...context, hasStrayCa })
      vetLeaf(leaf, rest.nowMs)
      throw missingKey(meant.length > 1 ? spareKeys : [...keys.values()])
    })
    return { ...described(source, leaf), result, isIncidental: false }
  })
  const authorities = all.filter((each) => !meant.includes(each) && keys.has(keyId(each.item.publicKey)))
  const isKeyBlamed = paired.some(
    ({ result }) => result instanceof ImportRefusal && result.code === 'wrong-key',
  )
  return [
    ...paired,
    ...authorities.map(({ source, item }) => ({
      ...described(source, item),
      result: new ImportRefusal('authority', 'it is the certificate of a CA, whose key stays here'),
      isIncidental: true,
    })),
    ...(isKeyBlamed ? [] : spareKeys).map(({ source }) => ({
      source,
      subject: 'key',
      leaf: null,
      result: new ImportRefusal(
        'no-certificate',
        'no certificate in the files belongs to it; add its certificate',
      ),
      isIncidental: paired.length > 0,
    })),
  ]
}

function described(
  source: string,
  certificate: X509Certificate,
): Pick<PairingResult, 'source' | 'subject' | 'leaf'> {
  return { source, leaf: describeCertificate(certificate.toString()), subject: nameOf(certificate) }
}

function distinct<T>(
  sources: readonly NamedKeyMaterial[],
  itemsOf: (source: NamedKeyMaterial) => readonly T[],
  idOf: (item: T) => string,
): ReadonlyMap<string, Found<T>> {
  const found = new Map<string, Found<T>>()
  for (const source of sources) {
    for (const item of itemsOf(source)) {
      const id = idOf(item)
      if (!found.has(id)) found.set(id, { source: source.name, item })
    }
  }
  return found
}

function missingKey(others: readonly Found<KeyObject>[]): ImportRefusal {
  if (others.length === 0)
    return new ImportRefusal('no-key', 'its private key is not in the files; add the file with the key')
  const files = abridged([...new Set(others.map(({ source }) => source))], 3)
  return new ImportRefusal(
    'wrong-key',
    `the key in ${files} does not belong to it; give the key from which its request was made`,
  )
}

/** Roots of version 1 do not say that they are CAs. */
function isNamelessCa(certificate: X509Certificate): boolean {
  return (certificate.ca || isSelfSigned(certificate)) && namesOf(certificate).length === 0
}
