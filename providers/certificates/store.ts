/*
 * Certificates: the cluster orders TLS certificates from an ACME CA or imports them, stores them in the replicated state, and
 * hands them to the Traefik of every host.
 *
 * Model
 * - The certificate store (this file) holds the certificates, the ACME accounts and the keys of open orders. Private keys are
 *   encrypted with the cluster key. Every node has a copy, so serving certificates needs no leader.
 * - The wanted names ("wishes") come from router labels, from `certificates.names` and from `certificates order`.
 * - The plan lists the certificates that should exist and when each is due. It is not stored: any node computes it from the
 *   wanted names, the store and the order book. Each certificate is ordered for one name or one wildcard.
 * - The order book holds the rest of the state: operators' requests, attempts with their backoff, rate limits, open challenges.
 *
 * Invariants
 * - Only the holder of the lease `certificates` sends requests to the CA. Its writes carry the guard of the lease, so a former
 *   holder cannot change the store or the order book.
 * - The private key and the order's URL are stored before the order is finalized. After a crash, the next holder resumes that
 *   order instead of ordering a second certificate.
 * - A challenge is recorded before it is published, so the next holder can withdraw it.
 * - An operator's request or new settings cancel the cluster's own backoff, but never a delay that the CA has asked for.
 * - The holder orders and removes no certificate while its list of wanted names may be incomplete.
 * - The API returns private keys only to a caller that presents the secret of `certificates.secret_file`, locally or over HTTPS.
 *
 * The steps of an order (files in `ordering/`)
 * 1. `orderer.ts` runs `dispatcher.ts` on the lease holder. The dispatcher computes the plan (`view.ts`, `plan.ts`) and starts
 *    the attempts that are due (`schedule.ts`, `timing.ts`).
 * 2. `attempt.ts` records its start in the order book (`book.ts`). If an earlier attempt left an open order, it resumes at step 5.
 * 3. A dry run publishes a random challenge to find a solver that works (`validation.ts`). If the CA has rejected a challenge
 *    for this name before, the staging CA, if there is one, validates the name first (`trial.ts`).
 * 4. The attempt opens an order at the CA (`ca.ts`), and stores its URL together with a new private key.
 * 5. The solver publishes the challenge response, the CA validates it, and the solver withdraws it.
 * 6. The attempt finalizes the order and checks the certificate (`issued.ts`). One transaction stores the certificate and
 *    removes the record of the attempt. A failure is recorded with its backoff instead (`failure.ts`, `outcome.ts`).
 * 7. Each Traefik receives the certificate the next time that it polls its agent.
 *
 * Other files
 * - `ordering/service.ts` takes operators' requests on any node. `ordering/renewal-info.ts` asks the CA when to renew.
 * - `acme/` is the ACME client. `http-01/` and `dns-01/` are the solvers, which work through Traefik and the DNS writer.
 * - `import/` reads and checks existing certificates. `served.ts` selects the stored certificates that Traefik receives.
 * - `health/` checks expiry dates, and uses TLS handshakes to verify what Traefik really serves.
 * - `agent/features/certificates` has the settings, routes, commands and findings. Its `part.ts` connects all of the above.
 */

import { hash } from 'node:crypto'
import type { CallOptions, KvOperation } from '../../consensus/client.ts'
import { parseLike } from '../../consensus/records/json.ts'
import { Listeners } from '../../runtime/listeners.ts'
import { type Certificate, describeCertificate } from './certificate.ts'

/** A text that is stored encrypted, and a label beside it that is not. Another text needs another label. */
interface Secret {
  readonly label: string
  readonly text: string
}

/** The secrets of a feature in the replicated state. */
export interface Secrets {
  readonly values: ReadonlyMap<string, Secret>
  /** The names of those that no key of this node opens, and of which it has no copy. */
  readonly locked: ReadonlySet<string>
  /** False until this node has read them from a leader, in this run or an earlier one. */
  readonly isKnown: boolean
  readonly canStore: boolean
  onChange(listener: (names: ReadonlySet<string>) => void): () => void
  refresh(call: CallOptions): Promise<void>
  storing(name: string, secret: Secret): KvOperation
  removing(name: string): KvOperation
}

/** A certificate with its private key, in PEM (PKCS #8). */
export interface KeyedCertificate {
  readonly certificate: Certificate
  readonly key: string
}

/** The cluster's account at a CA. `url` is null until the CA has confirmed it. The key is PEM (PKCS #8). */
export interface Account {
  readonly url: string | null
  readonly key: string
}

const CERTIFICATE = 'certificate/'
const ACCOUNT = 'acme-account/'
const PENDING = 'acme-pending/'

/**
 * The certificates, accounts and keys of open orders, as this node has them. A change is an operation for a `kv.txn`, so that the
 * caller can put a fence in front of it. Making one throws an Error if this node has no cluster key.
 */
export class CertificateStore {
  readonly #secrets: Secrets
  readonly #certificates = new Map<string, Certificate>()
  readonly #listeners = new Listeners<[]>()
  #version = 0

  constructor(secrets: Secrets) {
    this.#secrets = secrets
    secrets.onChange((names) => this.#take(names))
  }

  /** By id, expired ones too. */
  get certificates(): ReadonlyMap<string, Certificate> {
    return this.#certificates
  }

  /** Grows with each change of `certificates`. */
  get version(): number {
    return this.#version
  }

  /** False while this node cannot tell which certificates there are. */
  get isKnown(): boolean {
    return this.#secrets.isKnown
  }

  /** Whether this node has a cluster key, which it needs to encrypt private keys. */
  get canStore(): boolean {
    return this.#secrets.canStore
  }

  /** The ids of the certificates that this node cannot decrypt. */
  get locked(): readonly string[] {
    return below(CERTIFICATE, this.#secrets.locked)
  }

  /** Calls `listener` after each change of `certificates`. Returns the function that ends the subscription. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Resolves when the store shows every write that has ended. @throws ConsensusError */
  refresh(call: CallOptions): Promise<void> {
    return this.#secrets.refresh(call)
  }

  keyOf(id: string): string | null {
    return this.#secrets.values.get(CERTIFICATE + id)?.text ?? null
  }

  /** Adds a certificate, or replaces the one with its id. */
  storing({ certificate: { id, chain, directory }, key }: KeyedCertificate): KvOperation {
    return this.#secrets.storing(CERTIFICATE + id, { label: JSON.stringify({ chain, directory }), text: key })
  }

  removing(id: string): KvOperation {
    return this.#secrets.removing(CERTIFICATE + id)
  }

  /** @param url any URL of the CA; its origin counts */
  account(url: string): Account | null {
    const secret = this.#secrets.values.get(ACCOUNT + new URL(url).origin)
    return secret === undefined
      ? null
      : { url: parseLike({ url: '' }, secret.label)?.url ?? null, key: secret.text }
  }

  /** Whether the cluster has an account at this CA that this node cannot decrypt. */
  isAccountLocked(url: string): boolean {
    return this.#secrets.locked.has(ACCOUNT + new URL(url).origin)
  }

  /** @param url any URL of the CA; its origin counts */
  storingAccount(url: string, account: Account): KvOperation {
    const label = JSON.stringify({ url: account.url, keyHash: hash('sha256', account.key) })
    return this.#secrets.storing(ACCOUNT + new URL(url).origin, { label, text: account.key })
  }

  /** The ids of the certificates for which a key waits. */
  get pending(): readonly string[] {
    return below(PENDING, this.#secrets.values.keys())
  }

  /** The key for which the certificate with this id is being ordered. */
  pendingKey(id: string): string | null {
    return this.#secrets.values.get(PENDING + id)?.text ?? null
  }

  /** Null removes the key. */
  storingPendingKey(id: string, key: string | null): KvOperation {
    const name = PENDING + id
    return key === null
      ? this.#secrets.removing(name)
      : this.#secrets.storing(name, { label: hash('sha256', key), text: key })
  }

  #take(names: ReadonlySet<string>): void {
    const ids = below(CERTIFICATE, names)
    if (ids.length === 0) return
    for (const id of ids) {
      const certificate = certificateIn(this.#secrets.values.get(CERTIFICATE + id))
      if (certificate === null) this.#certificates.delete(id)
      else this.#certificates.set(id, certificate)
    }
    this.#version += 1
    this.#listeners.notify()
  }
}

function below(prefix: string, names: Iterable<string>): readonly string[] {
  return [...names].filter((name) => name.startsWith(prefix)).map((name) => name.slice(prefix.length))
}

function certificateIn(secret: Secret | undefined): Certificate | null {
  const label = parseLike<{ chain: string; directory?: string | null }>({ chain: '' }, secret?.label ?? '')
  return label && describeCertificate(label.chain, label.directory ?? null)
}
