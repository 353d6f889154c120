import type { KeyObject, X509Certificate } from 'node:crypto'
import { abridged } from '../../../runtime/text.ts'
import { type Certificate, describeCertificate } from '../certificate.ts'
import { type ChainContext, Issuers, incompleteChain } from './chain.ts'
import { keyId } from './keys.ts'
import type { Material } from './material.ts'
import { attempt, Refusal } from './refusal.ts'
import { isAuthority, type Vetted, vet, vetLeaf } from './vet.ts'
import { isSelfSigned, quotedName } from './x509.ts'

/** The content of a file, with the name that messages give it. */
export interface Source extends Material {
  readonly name: string
}

/** What became of a certificate, or of a key without one. */
export interface Paired {
  readonly source: string
  /** What a message calls it. */
  readonly subject: string
  /** Null for a key. */
  readonly leaf: Certificate | null
  readonly result: Vetted | Refusal
  /** It is refused, but nobody can have meant it, such as the key of the CA beside the certificates that it signed. */
  readonly isIncidental: boolean
}

interface Found<T> {
  readonly source: string
  readonly item: T
}

/** Finds the key and the issuers of each server's certificate, wherever they are in these files, and vets it. */
export function pair(sources: readonly Source[], rest: Omit<ChainContext, 'given'>): readonly Paired[] {
  const certificates = distinct(
    sources,
    (each) => each.certificates,
    (each) => each.fingerprint256,
  )
  const keys = distinct(sources, (each) => each.keys, keyId)
  const all = [...certificates.values()]
  const context = { ...rest, given: new Issuers(all.map(({ item }) => item)) }
  const signers = new Set(
    all.flatMap(({ item }) => context.given.of(item).filter((issuer) => issuer !== item)),
  )
  const isLeaf = ({ item }: Found<X509Certificate>): boolean =>
    !signers.has(item) &&
    !isAuthority(item) &&
    !(isSelfSigned(item) && item.subjectAltName === undefined && !keys.has(keyId(item.publicKey)))
  const leaves = all.filter(isLeaf)
  const owned = new Set(all.map(({ item }) => keyId(item.publicKey)))
  const spareKeys = [...keys].filter(([id]) => !owned.has(id)).map(([, key]) => key)
  // Where nothing else is given, a CA must be what the operator meant.
  const meant = leaves.length > 0 ? leaves : all.filter(({ item }) => !signers.has(item))
  const strays = all.filter((each) => !isLeaf(each) && !signers.has(each.item))

  const paired = meant.map(({ source, item: leaf }): Paired => {
    const result = attempt(() => {
      const key = keys.get(keyId(leaf.publicKey))
      if (key === undefined) {
        vetLeaf(leaf, rest.nowMs)
        throw missingKey(spareKeys.length > 0 || meant.length > 1 ? spareKeys : [...keys.values()])
      }
      const vetted = vet(leaf, key.item, context)
      const hasStrays = strays.some((stray) => meant.length === 1 || stray.source === source)
      if (vetted.root === null && hasStrays && !rest.isPrivateCa) demandNoGap(leaf, context.given)
      return vetted
    })
    return { ...described(source, leaf), result, isIncidental: false }
  })
  const authorities = all.filter((each) => !meant.includes(each) && keys.has(keyId(each.item.publicKey)))
  const isKeyBlamed = paired.some(({ result }) => result instanceof Refusal && result.code === 'wrong-key')
  return [
    ...paired,
    ...authorities.map(({ source, item }) => ({
      ...described(source, item),
      result: new Refusal('authority', 'it is the certificate of a CA, whose key stays here'),
      isIncidental: true,
    })),
    ...(isKeyBlamed ? [] : spareKeys).map(({ source }) => ({
      source,
      subject: 'key',
      leaf: null,
      result: new Refusal('no-certificate', 'no certificate in the files belongs to it; add its certificate'),
      isIncidental: paired.length > 0,
    })),
  ]
}

/** "a.example.com, b.example.com and 3 more". */
export function subjectOf({ names }: Pick<Certificate, 'names'>): string {
  return abridged(names, 3)
}

function described(
  source: string,
  certificate: X509Certificate,
): Pick<Paired, 'source' | 'subject' | 'leaf'> {
  const leaf = describeCertificate(certificate.toString())
  return { source, leaf, subject: subjectOf(leaf) || quotedName(certificate.subject) }
}

function distinct<T>(
  sources: readonly Source[],
  itemsOf: (source: Source) => readonly T[],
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

function missingKey(others: readonly Found<KeyObject>[]): Refusal {
  if (others.length === 0)
    return new Refusal('no-key', 'its private key is not in the files; add the file with the key')
  const files = abridged([...new Set(others.map(({ source }) => source))], 3)
  return new Refusal(
    'wrong-key',
    `the key in ${files} does not belong to it; give the key from which its request was made`,
  )
}

/** The files hold a CA that has signed nothing in them, and the chain reaches no root. So a link between the two is missing. */
function demandNoGap(leaf: X509Certificate, given: Issuers): void {
  if (isSelfSigned(leaf)) return
  const seen = new Set<X509Certificate>()
  let last = leaf
  for (
    let next: X509Certificate | undefined = leaf;
    next !== undefined && !seen.has(next);
    [next] = given.of(last)
  ) {
    seen.add(next)
    last = next
  }
  throw incompleteChain(last, true)
}
