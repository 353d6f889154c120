import type { X509Certificate } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { KvOperation } from '../../../consensus/client.ts'
import type { Certificate } from '../certificate.ts'
import { timeText } from '../certificate.ts'
import type { CertificateStore } from '../store.ts'
import { accountName, type ImportedAccount, vetAccount } from './account.ts'
import { Issuers } from './chain.ts'
import { CERTIFICATES_MAX, CHAIN_BYTES_MAX, CHAIN_LENGTH_MAX, KEY_BYTES_MAX } from './limits.ts'
import { type KeyMaterial, readMaterial } from './material.ts'
import { type ImportOutcome, refusedOutcome } from './outcome.ts'
import { attempt, ImportRefusal } from './refusal.ts'
import { demandNoLoss, demandNoLostIssuer, hiderOf } from './rivals.ts'
import { vet } from './vet.ts'
import { nameOf } from './x509.ts'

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
  readonly outcomes: readonly ImportOutcome[]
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
  const planner = new Planner(request, context)
  const outcomes: ImportOutcome[] = []
  for (const [at, offer] of request.certificates.entries()) {
    await nextTurn()
    const given = attempt(() => chainIn(offer.chain))
    const subject = given instanceof ImportRefusal ? `certificate ${at + 1}` : nameOf(given[0])
    outcomes.push(
      outcomeOf(
        subject,
        given instanceof ImportRefusal ? given : attempt(() => planner.certificate(given, offer)),
      ),
    )
  }
  for (const account of request.accounts) {
    await nextTurn()
    outcomes.push(
      outcomeOf(
        accountName(account.url),
        attempt(() => planner.account(account)),
      ),
    )
  }
  return { outcomes, changes: [...planner.changes.values()] }
}

type Taken = Pick<ImportOutcome, 'outcome' | 'id' | 'message'>
type GivenChain = readonly [X509Certificate, ...X509Certificate[]]

/** Decides about one thing after the other. Each sees the store as those before it would leave it. */
class Planner {
  /** By the id of a certificate, or the origin of a CA. */
  readonly changes = new Map<string, () => KvOperation>()
  readonly #request: ImportRequest
  readonly #context: PlanContext
  readonly #certificates: Map<string, Certificate>
  readonly #accounts = new Map<string, ImportedAccount>()

  constructor(request: ImportRequest, context: PlanContext) {
    this.#request = request
    this.#context = context
    this.#certificates = new Map(context.store.certificates)
  }

  /** @throws ImportRefusal */
  certificate(given: GivenChain, offer: ImportRequest['certificates'][number]): Taken {
    const { store, roots, nowMs } = this.#context
    const [privateKey] = read(offer.key, KEY_BYTES_MAX).keys
    if (privateKey === undefined) throw new ImportRefusal('no-key', 'its key is no private key in PEM')
    const isPrivateCa = offer.privateCa === true
    const { certificate, key, root } = vet(given[0], privateKey, {
      given: new Issuers(given),
      roots,
      nowMs,
      isPrivateCa,
    })
    const { id } = certificate
    const valid = [...this.#certificates.values()].filter(({ notAfter }) => notAfter > nowMs)
    const hider = hiderOf(certificate, valid)
    const hidden =
      hider === undefined ? '' : `, but Traefik prefers the less trusted "${hider.id}"; remove that`
    const message = `valid until ${timeText(certificate.notAfter)}${hidden}`
    const present = this.#certificates.get(id)
    if (present !== undefined && isSame(present.chain, certificate.chain))
      return { outcome: 'unchanged', id, message }

    const isNew = present === undefined && !store.locked.includes(id)
    if (isNew && this.#certificates.size >= CERTIFICATES_MAX)
      throw new ImportRefusal(
        'limit',
        `the cluster has ${CERTIFICATES_MAX} certificates already; remove some, or use wildcards`,
      )
    if (!this.#request.force) {
      if (present !== undefined && root === null) demandNoLostIssuer(certificate, present)
      demandNoLoss(certificate, valid)
    }
    // If only the chain is new, the certificate is still the one that the cluster ordered.
    const directory = present?.fingerprint === certificate.fingerprint ? present.directory : null
    this.#certificates.set(id, certificate)
    this.changes.set(id, () => store.storing({ certificate: { ...certificate, directory }, key }))
    return { outcome: isNew ? 'added' : 'replaced', id, message }
  }

  /** @throws ImportRefusal */
  account({ url, key }: ImportedAccount): Taken {
    const { store } = this.#context
    const account = vetAccount(url, read(key, KEY_BYTES_MAX).keys[0])
    const { origin } = new URL(url)
    const present = this.#accounts.get(origin) ?? store.account(url)
    if (present?.url === url && present.key === account.key)
      return { outcome: 'unchanged', id: null, message: url }
    if (present !== null && present.url !== null && !this.#request.replaceAccount)
      throw new ImportRefusal(
        'other-account',
        `the cluster keeps its account ${present.url}; --replace-account replaces it`,
      )
    this.#accounts.set(origin, account)
    this.changes.set(origin, () => store.storingAccount(url, account))
    return { outcome: present === null ? 'added' : 'replaced', id: null, message: url }
  }
}

function outcomeOf(subject: string, result: Taken | ImportRefusal): ImportOutcome {
  if (!(result instanceof ImportRefusal)) return { ...result, subject, code: null }
  return refusedOutcome(subject, result, result.code === 'older' || result.code === 'other-account')
}

function chainIn(text: string): GivenChain {
  const [leaf, ...issuers] = read(text, 2 * CHAIN_BYTES_MAX).certificates
  if (leaf === undefined) throw new ImportRefusal('no-certificate', 'its chain holds no certificate in PEM')
  if (issuers.length >= 2 * CHAIN_LENGTH_MAX)
    throw new ImportRefusal('limit', `its chain has more than ${2 * CHAIN_LENGTH_MAX} certificates`)
  return [leaf, ...issuers]
}

function read(text: string, bytesMax: number): KeyMaterial {
  if (text.length > bytesMax)
    throw new ImportRefusal('limit', `its chain or key has more than ${bytesMax} bytes`)
  return readMaterial(Buffer.from(text), { file: 'FILE' })
}

function isSame(a: string, b: string): boolean {
  return a.replace(/\s/g, '') === b.replace(/\s/g, '')
}
