import { X509Certificate } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { KvOperation } from '../../../consensus/client.ts'
import { type Certificate, describeCertificate } from '../certificate.ts'
import type { CertificateStore } from '../store.ts'
import { accountName, type ImportedAccount, vetAccount } from './account.ts'
import { Issuers } from './chain.ts'
import { CERTIFICATES_MAX, CHAIN_BYTES_MAX, CHAIN_LENGTH_MAX, KEY_BYTES_MAX } from './limits.ts'
import { type Material, readMaterial } from './material.ts'
import { type Outcome, refusedOutcome } from './outcome.ts'
import { subjectOf } from './pairing.ts'
import { attempt, Refusal } from './refusal.ts'
import { type Vetted, vet } from './vet.ts'
import { isIssuedBy, isSelfSigned, looksPublic, quotedName, timeText } from './x509.ts'

/** What a client sends. Nothing of it is trusted. */
export interface ImportRequest {
  /** In PEM. A chain begins with the server's certificate, and may end with the root. */
  readonly certificates: readonly {
    readonly chain: string
    readonly key: string
    readonly privateCa?: boolean
  }[]
  readonly accounts: readonly ImportedAccount[]
  /** Replace a certificate by an older or less trusted one. */
  readonly force: boolean
  readonly replaceAccount: boolean
}

export interface ImportPlan {
  /** In the order of the request: its certificates, then its accounts. */
  readonly outcomes: readonly Outcome[]
  /** Makes the operations of a `kv.txn`. @throws Error if this node has no cluster key */
  readonly changes: readonly (() => KvOperation)[]
}

interface PlanContext {
  readonly store: CertificateStore
  readonly roots: () => Issuers
  readonly nowMs: number
}

/** Vets what a client has sent, and compares it with the store. Other work of the process runs between two certificates. */
export async function planImport(request: ImportRequest, context: PlanContext): Promise<ImportPlan> {
  const { store } = context
  const outcomes: Outcome[] = []
  const certificates = new Map<string, Vetted>()
  const accounts = new Map<string, ImportedAccount>()
  for (const [at, { chain, key, privateCa = false }] of request.certificates.entries()) {
    await nextTurn()
    let subject = `certificate ${at + 1}`
    const outcome = attempt((): Outcome => {
      const given = read(chain, 2 * CHAIN_BYTES_MAX).certificates
      const [leaf] = given
      if (leaf === undefined) throw new Refusal('no-certificate', 'its chain holds no certificate in PEM')
      subject = subjectOf(describeCertificate(leaf.toString())) || quotedName(leaf.subject)
      if (given.length > 2 * CHAIN_LENGTH_MAX)
        throw new Refusal('limit', `its chain has more than ${2 * CHAIN_LENGTH_MAX} certificates`)
      const [privateKey] = read(key, KEY_BYTES_MAX).keys
      if (privateKey === undefined) throw new Refusal('no-key', 'its key is no private key in PEM')
      const vetted = vet(leaf, privateKey, { ...context, given: new Issuers(given), isPrivateCa: privateCa })
      const { id, notAfter, fingerprint } = vetted.certificate
      const present = certificates.get(id)?.certificate ?? store.certificates.get(id)
      const done = { subject, id, code: null, message: `valid until ${timeText(notAfter)}` }
      if (present !== undefined && isSame(present.chain, vetted.certificate.chain))
        return { ...done, outcome: 'unchanged' }
      const isNew = present === undefined && !store.locked.includes(id)
      const added = [...certificates.keys()].filter((each) => !store.certificates.has(each)).length
      if (isNew && store.certificates.size + added >= CERTIFICATES_MAX)
        throw new Refusal(
          'limit',
          `the cluster has ${CERTIFICATES_MAX} certificates already; remove some, or use wildcards`,
        )
      if (present !== undefined && !request.force && vetted.root === null)
        demandKnownIssuer(present, vetted.certificate)
      if (present !== undefined && !request.force) demandNoLoss(present, vetted.certificate, context.nowMs)
      // Only the chain is new, so the certificate is still the one that the cluster ordered.
      const directory = present?.fingerprint === fingerprint ? present.directory : null
      certificates.set(id, { ...vetted, certificate: { ...vetted.certificate, directory } })
      return { ...done, outcome: isNew ? 'added' : 'replaced' }
    })
    outcomes.push(
      outcome instanceof Refusal ? refusedOutcome(subject, outcome, outcome.code === 'older') : outcome,
    )
  }
  for (const { url, key } of request.accounts) {
    await nextTurn()
    const subject = accountName(url)
    const outcome = attempt((): Outcome => {
      const account = vetAccount(url, read(key, KEY_BYTES_MAX).keys[0])
      const { origin } = new URL(url)
      const present = accounts.get(origin) ?? store.account(url)
      const done = { subject, id: null, code: null, message: url }
      if (present?.url === url && present.key === account.key) return { ...done, outcome: 'unchanged' }
      if (present !== null && present.url !== null && !request.replaceAccount)
        throw new Refusal(
          'other-account',
          `the cluster keeps its account ${present.url}; --replace-account replaces it`,
        )
      accounts.set(origin, account)
      return { ...done, outcome: present === null ? 'added' : 'replaced' }
    })
    outcomes.push(
      outcome instanceof Refusal
        ? refusedOutcome(subject, outcome, outcome.code === 'other-account')
        : outcome,
    )
  }
  const changes = [
    ...[...certificates.values()].map((each) => () => store.storing(each)),
    ...[...accounts.values()].map((each) => () => store.storingAccount(each.url, each)),
  ]
  return { outcomes, changes }
}

function read(text: string, bytesMax: number): Material {
  if (text.length > bytesMax) throw new Refusal('limit', `its chain or key has more than ${bytesMax} bytes`)
  return readMaterial(Buffer.from(text), { file: 'FILE' })
}

function isSame(a: string, b: string): boolean {
  return a.replace(/\s/g, '') === b.replace(/\s/g, '')
}

/** `privateCa` is a mistake where the present chain shows that the missing issuer is an intermediate. */
function demandKnownIssuer(present: Certificate, offered: Certificate): void {
  const chainOf = ({ chain }: Certificate) => readMaterial(Buffer.from(chain), { file: 'FILE' }).certificates
  const last = chainOf(offered).at(-1)
  const missing = chainOf(present).find(
    (each) => last !== undefined && isIssuedBy(last, each) && !isSelfSigned(each),
  )
  if (missing !== undefined)
    throw new Refusal(
      'incomplete-chain',
      `its chain is incomplete: it lacks ${quotedName(missing.subject)}, which the present one has; add that certificate`,
    )
}

/** A renewal may end sooner than its predecessor, since lifetimes shrink. So only what also began earlier counts as older. */
function demandNoLoss(present: Certificate, offered: Certificate, nowMs: number): void {
  if (present.notAfter <= nowMs) return
  const kept = `from "${present.issuer}", valid until ${timeText(present.notAfter)}; --force replaces it`
  if (
    offered.notBefore <= present.notBefore &&
    offered.notAfter < present.notAfter &&
    trustIn(offered) <= trustIn(present)
  )
    throw new Refusal('older', `the cluster keeps a newer one ${kept}`)
  if (trustIn(offered) < trustIn(present)) {
    const kind = trustIn(offered) === 0 ? 'is self-signed' : 'comes from a private CA'
    throw new Refusal(
      'less-trusted',
      `it ${kind}, so visitors may get a warning that they do not get with the present one ${kept}`,
    )
  }
}

/** 0: self-signed, 1: from a private CA, 2: from a public one. */
function trustIn({ chain }: Certificate): number {
  const leaf = new X509Certificate(chain)
  if (isSelfSigned(leaf)) return 0
  return looksPublic(leaf) ? 2 : 1
}
