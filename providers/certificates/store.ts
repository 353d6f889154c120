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
