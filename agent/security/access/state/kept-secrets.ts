import type { CallOptions, KvOperation } from '../../../../consensus/client.ts'
import { TOKEN_SECRETS } from '../../secrets/names.ts'
import type { SealedMap } from '../../secrets/sealed-map.ts'
import { conflict } from '../errors.ts'
import { type Directory, isValidAt } from './directory.ts'
import { hashSecret, type Token } from './records.ts'

/** How many secrets of tokens that are gone are deleted together with one change. */
const SWEPT_MAX = 32

/** Where the secrets of tokens lie with `access.keep_secrets`. */
export type SecretStore = Pick<
  SealedMap,
  'values' | 'locked' | 'canStore' | 'storing' | 'removing' | 'refresh'
>

/** The operation that keeps the secret of a new token, encrypted. @throws AccessError if this node has no cluster key */
export function keepSecret(store: SecretStore, accessor: string, secret: string): KvOperation {
  if (store.canStore) return store.storing(TOKEN_SECRETS + accessor, { label: accessor, text: secret })
  throw conflict('access.keep_secrets needs a cluster key: set cluster.key_file, or turn it off')
}

/** The operation that deletes the secret of a token, if one was kept. One that this node has not seen yet is left to `sweepSecrets`. */
export function dropSecret(store: SecretStore, accessor: string): readonly KvOperation[] {
  const name = TOKEN_SECRETS + accessor
  return store.values.has(name) || store.locked.has(name) ? [store.removing(name)] : []
}

/** Operations that delete some secrets whose tokens have expired, or went in a restore. `now`: Unix milliseconds. */
export function sweepSecrets(store: SecretStore, directory: Directory, now: number): readonly KvOperation[] {
  const isGone = (name: string): boolean => {
    const token = directory.records.token.get(name.slice(TOKEN_SECRETS.length))
    return token === undefined || !isValidAt(token, now)
  }
  return [...store.values.keys(), ...store.locked]
    .filter((name) => name.startsWith(TOKEN_SECRETS) && isGone(name))
    .slice(0, SWEPT_MAX)
    .map((name) => store.removing(name))
}

/**
 * The secret of a token; null if it was not kept.
 * @throws AccessError if no key of this node opens it; ConsensusError as `read`
 */
export async function keptSecret(
  store: SecretStore,
  token: Token,
  call: CallOptions,
): Promise<string | null> {
  const name = TOKEN_SECRETS + token.id
  const known = (): string | null => {
    const text = store.values.get(name)?.text
    // An earlier token may have had the same accessor.
    return text !== undefined && hashSecret(text) === token.secretHash ? text : null
  }
  if (known() === null) await store.refresh(call)
  if (store.locked.has(name))
    throw conflict(
      'no cluster key of this node opens the secret of this token: see `constellation keyring list`',
    )
  return known()
}
