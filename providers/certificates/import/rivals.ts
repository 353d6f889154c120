import { X509Certificate } from 'node:crypto'
import { type Certificate, coveringNames, timeText } from '../certificate.ts'
import { readMaterial } from './material.ts'
import { ImportRefusal } from './refusal.ts'
import { isIssuedBy, isSelfSigned, looksPublic, quotedName } from './x509.ts'

const trusts = new WeakMap<Certificate, number>()

/** How many clients take it. 0: it is self-signed, 1: it comes from a private CA, 2: from a public one. */
export function trustIn(certificate: Certificate): number {
  let trust = trusts.get(certificate)
  if (trust === undefined) {
    const leaf = new X509Certificate(certificate.chain)
    trust = isSelfSigned(leaf) ? 0 : looksPublic(leaf) ? 2 : 1
    trusts.set(certificate, trust)
  }
  return trust
}

/**
 * Refuses what would leave visitors worse off than they are.
 * @param valid the certificates of the cluster that have not expired
 * @throws ImportRefusal `less-trusted`, `older`
 */
export function demandNoLoss(offered: Certificate, valid: readonly Certificate[]): void {
  const present = valid.find(({ id }) => id === offered.id)
  // Whoever stored its predecessor has settled the matter with certificates for other names.
  const rivals = present === undefined ? valid.filter(coversSome(offered)) : [present]
  const better = rivals.find((each) => trustIn(each) > trustIn(offered))
  if (better !== undefined) {
    const kind = trustIn(offered) === 0 ? 'is self-signed' : 'comes from a private CA'
    throw new ImportRefusal(
      'less-trusted',
      `it ${kind}, so visitors may get a warning that they do not get with "${better.id}" ${origin(better)}; --force takes it all the same`,
    )
  }
  if (present === undefined || trustIn(offered) > trustIn(present)) return
  // A renewal may end sooner than its predecessor, since lifetimes shrink. So it must also have begun earlier.
  if (offered.notBefore <= present.notBefore && offered.notAfter < present.notAfter)
    throw new ImportRefusal('older', `the cluster keeps a newer one ${origin(present)}; --force replaces it`)
}

/** A less trusted certificate that Traefik would serve for a name of this one: it prefers an exact name, and then the later end. */
export function hiderOf(offered: Certificate, valid: readonly Certificate[]): Certificate | undefined {
  const names = new Set(offered.names)
  const wins = (other: Certificate): boolean =>
    other.names.some((name) =>
      names.has(name)
        ? other.notAfter > offered.notAfter
        : coveringNames(name).some((each) => names.has(each)),
    )
  return valid.find((other) => other.id !== offered.id && wins(other) && trustIn(other) < trustIn(offered))
}

/**
 * For a chain without a known root. It is not complete if the present chain shows that its last issuer is an intermediate.
 * @throws ImportRefusal `incomplete-chain`
 */
export function demandNoLostIssuer(offered: Certificate, present: Certificate): void {
  const chainOf = ({ chain }: Certificate) => readMaterial(Buffer.from(chain), { file: 'FILE' }).certificates
  const last = chainOf(offered).at(-1)
  const missing = chainOf(present).find(
    (each) => last !== undefined && isIssuedBy(last, each) && !isSelfSigned(each),
  )
  if (missing !== undefined)
    throw new ImportRefusal(
      'incomplete-chain',
      `its chain is incomplete: it lacks ${quotedName(missing.subject)}, which the present one has; add that certificate`,
    )
}

function coversSome({ names }: Certificate): (other: Certificate) => boolean {
  const covering = new Set(names.flatMap(coveringNames))
  return (other) => other.names.some((name) => covering.has(name))
}

function origin({ issuer, notAfter }: Certificate): string {
  return `from "${issuer}", valid until ${timeText(notAfter)}`
}
