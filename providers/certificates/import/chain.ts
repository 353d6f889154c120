import { X509Certificate } from 'node:crypto'
import { getCACertificates } from 'node:tls'
import { compareText } from '../../../runtime/text.ts'
import { timeText } from '../certificate.ts'
import { CHAIN_LENGTH_MAX } from './limits.ts'
import { ImportRefusal } from './refusal.ts'
import { isIssuedBy, isSelfSigned, lapse, looksPublic, quotedName } from './x509.ts'

/** CAs that have signed each other make more paths than anybody wants to walk. */
const PATHS_MAX = 32
/** Certificates of one name whose signatures are tried. */
const NAMESAKES_MAX = 64

/** Certificates that may have issued others. */
export class Issuers {
  readonly #bySubject: ReadonlyMap<string, readonly X509Certificate[]>
  readonly #found = new WeakMap<X509Certificate, readonly X509Certificate[]>()

  constructor(certificates: readonly X509Certificate[]) {
    // Roots of version 1 do not say that they are CAs.
    const authorities = certificates.filter((each) => each.ca || each.subject === each.issuer)
    const distinct = new Map(authorities.map((each) => [each.fingerprint256, each]))
    // The order of the files must not decide between two paths.
    const sorted = [...distinct.values()].sort(
      (a, b) =>
        b.validToDate.getTime() - a.validToDate.getTime() || compareText(a.fingerprint256, b.fingerprint256),
    )
    this.#bySubject = Map.groupBy(sorted, ({ subject }) => comparable(subject))
  }

  /** Those that have signed it, the longest-lived first. */
  of(certificate: X509Certificate): readonly X509Certificate[] {
    const found =
      this.#found.get(certificate) ??
      (this.#bySubject.get(comparable(certificate.issuer)) ?? [])
        .slice(0, NAMESAKES_MAX)
        .filter((issuer) => isIssuedBy(certificate, issuer))
    this.#found.set(certificate, found)
    return found
  }
}

/**
 * The roots that Node brings, those of NODE_EXTRA_CA_CERTS, and those of this system. Reading them blocks the process, the
 * system's longest, so keep them.
 */
export function knownRoots(
  types: readonly ('bundled' | 'extra' | 'system')[] = ['bundled', 'extra', 'system'],
): Issuers {
  const texts = new Set(types.flatMap((type) => getCACertificates(type)))
  return new Issuers([...texts].map((text) => new X509Certificate(text)))
}

/** What a chain is made from and judged by. */
export interface ChainContext {
  readonly given: Issuers
  readonly roots: () => Issuers
  readonly nowMs: number
  /** The operator says that the issuer at which the files end is a root that the clients have. */
  readonly isPrivateCa: boolean
  /** The files hold a CA that has signed nothing in them. If the chain reaches no root, a link between the two is missing. */
  readonly hasStrayCa?: boolean
}

export interface Chain {
  /** What a server sends: the certificate, then its issuers, without the root. */
  readonly certificates: readonly X509Certificate[]
  /** Null if the root is unknown, or the certificate has signed itself. */
  readonly root: X509Certificate | null
  readonly notes: readonly string[]
}

interface Path {
  readonly certificates: readonly X509Certificate[]
  readonly last: X509Certificate
  readonly root: X509Certificate | null
  /** How many of the certificates lead up to the root. The rest are cross-signs, for clients that lack that root. */
  readonly needed: number
}

/**
 * Puts the issuers of a certificate in order. The longest path of valid certificates that passes a root wins, so a cross-sign
 * stays until it expires.
 *
 * Without a root nobody can tell a missing intermediate from a private root. So such a chain counts as complete only if it has
 * an intermediate and does not come from a public CA, or with `isPrivateCa`.
 * @throws ImportRefusal `incomplete-chain`, `expired-chain`
 */
export function buildChain(leaf: X509Certificate, context: ChainContext): Chain {
  if (isSelfSigned(leaf))
    return { certificates: [leaf], root: null, notes: ['it is self-signed, so browsers will warn'] }
  const paths = pathsFrom({ certificates: [leaf], last: leaf, root: null, needed: 1 }, context, {
    left: PATHS_MAX,
  })
  const { certificates, last, root, needed } = paths.reduce((a, b) => (rank(b) > rank(a) ? b : a))
  const lapsed = [...context.given.of(last), ...(root === null ? context.roots().of(last) : [])].find(
    (issuer) => lapse(issuer, context.nowMs) !== null,
  )
  const lapsedText = lapsed && `${quotedName(lapsed.subject)} ${lapse(lapsed, context.nowMs)}`
  const notes: string[] = []
  if (root === null) {
    if (lapsedText !== undefined)
      throw new ImportRefusal('expired-chain', `its issuer ${lapsedText}; get the current chain from the CA`)
    demandPrivateRoot(leaf, last, context)
    notes.push(`its chain ends below ${quotedName(last.issuer)}, which clients must have as a root`)
  } else if (lapsed !== undefined && !isSelfSigned(lapsed)) {
    notes.push(`the chain is complete without a certificate that is left out: ${lapsedText}`)
  }
  const early = [...certificates.slice(1, root === null ? undefined : needed), root ?? leaf].find(
    ({ validToDate }) => validToDate < leaf.validToDate,
  )
  if (early !== undefined)
    notes.push(
      `its issuer ${quotedName(early.subject)} expires before it, on ${timeText(early.validToDate.getTime())}`,
    )
  return { certificates, root, notes }
}

function pathsFrom(below: Path, context: ChainContext, budget: { left: number }): readonly Path[] {
  const { certificates, last } = below
  const isValid = (issuer: X509Certificate): boolean => lapse(issuer, context.nowMs) === null
  const issuers = context.given.of(last).filter(isValid)
  // Visitors lack an intermediate that somebody has put among the roots of this host.
  const isRoot = (issuer: X509Certificate): boolean => issuer.subject === issuer.issuer && isValid(issuer)
  const root = below.root ?? issuers.find(isSelfSigned) ?? context.roots().of(last).find(isRoot) ?? null
  const path = { ...below, root, needed: below.root === null ? certificates.length : below.needed }
  const paths = [path]
  for (const issuer of certificates.length < CHAIN_LENGTH_MAX ? issuers : []) {
    const isLoop = certificates.slice(1).some(({ publicKey }) => publicKey.equals(issuer.publicKey))
    if (isLoop || isSelfSigned(issuer) || budget.left-- <= 0) continue
    paths.push(
      ...pathsFrom({ ...path, certificates: [...certificates, issuer], last: issuer }, context, budget),
    )
  }
  return paths
}

function rank({ certificates, root }: Path): number {
  return certificates.length + (root === null ? 0 : CHAIN_LENGTH_MAX)
}

function demandPrivateRoot(
  leaf: X509Certificate,
  last: X509Certificate,
  { isPrivateCa, hasStrayCa }: ChainContext,
): void {
  const isPublic = looksPublic(leaf)
  // No public root signs the certificates of servers itself.
  const mayBePrivate = !isPublic || last !== leaf
  if (isPrivateCa ? mayBePrivate : !isPublic && last !== leaf && !hasStrayCa) return
  const url = /^CA Issuers - URI:(https?:\/\/[\w./%~:-]{1,200})$/m.exec(last.infoAccess ?? '')?.[1]
  const source =
    url === undefined ? 'fullchain.pem, or the bundle of the CA' : `fullchain.pem, or from ${url}`
  const orRoot = mayBePrivate ? '. If it is the root of a private CA, add that root or --private-ca' : ''
  throw new ImportRefusal(
    'incomplete-chain',
    `its chain is incomplete: the issuer ${quotedName(last.issuer)} is neither in the files nor a known root; add its certificate (${source})${orRoot}`,
  )
}

/** Names are equal whatever their case and spacing. Node has no text for an empty one. */
function comparable(name: string | undefined = ''): string {
  return name.toLowerCase().replaceAll(' ', '')
}
