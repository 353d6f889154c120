import type { CallOptions, KvOperation, StateView } from '../../../consensus/client.ts'
import type { Host } from '../../contract/host.ts'
import { hashSecret } from '../../security/access/state/records.ts'
import { nameOf, QUERY_TOKENS, SECRETS_PREFIX } from '../../security/secrets/names.ts'
import type { Definition } from './query.ts'

/**
 * The secrets of the tokens that queries store. A query runs by the hash alone. The secret is kept, sealed, only because Consul shows
 * it to an operator, and Terraform compares it with what it sent.
 */
export class StoredTokens {
  readonly #secrets: Host['secrets']

  constructor(secrets: Host['secrets']) {
    this.#secrets = secrets
  }

  /** Undefined if this node cannot read it. */
  secretOf({ tokenHash }: Definition): string | undefined {
    return this.#secrets.values.get(nameFor(tokenHash))?.text
  }

  /** Resolves when `secretOf` knows what was written before these queries were read. @throws ConsensusError as `read` */
  async catchUp(queries: readonly Definition[], call: CallOptions): Promise<void> {
    const isMissing = (query: Definition) => query.tokenHash !== '' && this.secretOf(query) === undefined
    if (queries.some(isMissing)) await this.#secrets.refresh(call)
  }

  /** What a transaction needs to keep a secret. Nothing without a cluster key. */
  storing(token: string): readonly KvOperation[] {
    if (token === '' || !this.#secrets.canStore) return []
    return [this.#secrets.storing(nameFor(hashSecret(token)), { label: '', text: token })]
  }

  /** What a transaction needs to forget the secrets that none of these queries has. */
  removingAllBut(queries: readonly Definition[], view: StateView): readonly KvOperation[] {
    const hashes = new Set(queries.map(({ tokenHash }) => tokenHash))
    const used = new Set(hashes.values().map(nameFor))
    return view
      .kvList(SECRETS_PREFIX + QUERY_TOKENS)
      .map(({ key }) => nameOf(key))
      .filter((name) => !used.has(name))
      .map((name) => this.#secrets.removing(name))
  }
}

/** A name always has the same value, so it does not matter whether a restore keeps it or takes that of the cluster snapshot. */
function nameFor(tokenHash: string): string {
  return QUERY_TOKENS + hashSecret(tokenHash)
}
