import type { KeyRecord } from '../../../consensus/client.ts'
import type { Choice, RestoreTarget } from '../../cluster/snapshot/decision.ts'
import { decodeSealed, encodeSealed, type SealingKeyring, type SecretKind, seal, unseal } from './seal.ts'

/** What a restore does with a secret. */
interface SecretPlan {
  /**
   * `absent`: the cluster snapshot has none. `same`: the cluster has that of the snapshot. `kept`: the cluster keeps its own. `resealed`:
   * that of the snapshot replaces it. The restore must be refused after `no-key`, which says that this cluster has no key, and
   * after `locked`, which says that no key opens that of the snapshot.
   */
  readonly outcome: 'absent' | 'same' | 'kept' | 'resealed' | 'no-key' | 'locked'
  /** The keys that the restore writes. */
  readonly records: readonly KeyRecord[]
}

/** Decides which secret of a kind the cluster has after a restore. `choice`: what the operator has asked for. */
export function planSecret(
  kind: SecretKind,
  saved: KeyRecord | undefined,
  { view, isOwn, choices: { oldKeys } }: RestoreTarget,
  { ring, choice }: { readonly ring: SealingKeyring; readonly choice: Choice | undefined },
): SecretPlan {
  const present = view.kvGet(kind.key)
  const records = present === undefined ? [] : [present]
  const sealed = decodeSealed(kind, saved?.value)
  if (sealed === null) return { outcome: 'absent', records }
  const own = unseal(kind, decodeSealed(kind, present?.value), ring.keys())
  const secret = unseal(kind, sealed, oldKeys === undefined ? ring.keys() : [...ring.keys(), ...oldKeys])
  if (own?.label === sealed.label && own.text === (secret ?? own).text) return { outcome: 'same', records }
  // This cluster has given up both that secret and its key, as one does after a leak.
  const wasRetired = isOwn && secret === null && choice === undefined && oldKeys === undefined
  if (choice === 'keep' || wasRetired) return { outcome: 'kept', records }
  if (ring.keys().length === 0) return { outcome: 'no-key', records }
  if (secret === null) return { outcome: 'locked', records }
  // It is sealed anew, because the versions of another keyring mean nothing here.
  const value = encodeSealed(kind, seal(kind, secret, ring))
  return { outcome: 'resealed', records: [{ key: kind.key, value, flags: 0n }] }
}
