import type { KeyRecord } from '../../../consensus/client.ts'
import type { Decision, Target } from '../../cluster/snapshot/decision.ts'
import { counted } from '../../findings/words.ts'
import { kindOf, nameOf, SECRETS_PREFIX } from './names.ts'
import { decodeSealed, encodeSealed, type Keyring, type Secret, seal, unseal } from './seal.ts'

const OR_KEEP = 'or go on without them with --secrets keep (?secrets=keep over HTTP)'

/**
 * Decides which secrets of `SealedMap` the cluster has after a restore. It keeps its own and gains those that it lacks: an old
 * snapshot must not replace a renewed certificate by an expired one. With `restore`, those of the snapshot win.
 */
export function decideSecrets(
  saved: readonly KeyRecord[],
  { view, isOwn, choices }: Target,
  ring: Keyring,
): Decision {
  const { secrets: choice, oldKey } = choices
  const present = view.kvList(SECRETS_PREFIX)
  if (saved.length === 0) return { outcome: 'absent', detail: '', records: present }
  if (choice === 'keep')
    return { outcome: 'kept', detail: 'those of the snapshot are dropped', records: present }
  const readable = new Set(present.filter((each) => open(each, ring.keys()) !== null).map(({ key }) => key))
  const wanted = saved.filter(({ key }) => choice === 'restore' || !readable.has(key))
  if (wanted.length > 0 && ring.keys().length === 0)
    return {
      refusal: `the snapshot has certificates, which need a cluster key here; set cluster.key_file, ${OR_KEEP}`,
    }

  const keys = oldKey === undefined ? ring.keys() : [...ring.keys(), oldKey]
  const records = new Map<string, KeyRecord>(present.map((each) => [each.key, each]))
  let locked = 0
  for (const record of wanted) {
    const kind = kindOf(nameOf(record.key))
    const secret = open(record, keys)
    if (secret === null) locked += 1
    // It is sealed anew, because the versions of another keyring mean nothing here.
    else records.set(record.key, { ...record, value: encodeSealed(kind, seal(kind, secret, ring)) })
  }
  // This cluster has given up both those secrets and their key, as one does after a leak.
  const wereRetired = isOwn && choice === undefined && oldKey === undefined
  if (locked > 0 && !wereRetired) {
    const tried = oldKey === undefined ? 'no key of this cluster opens' : 'the given key does not open'
    return {
      refusal: `${tried} ${counted(locked, 'private key')} of the snapshot's certificates; name the cluster key of that time with --old-key-file FILE, ${OR_KEEP}`,
    }
  }
  const restored = wanted.length - locked
  const remarks = [
    `${counted(restored, 'private key')} of certificates and ACME accounts`,
    ...(wanted.length < saved.length
      ? [`this cluster keeps its own for ${saved.length - wanted.length} more`]
      : []),
    ...(locked > 0 ? [`${locked} more would need --old-key-file`] : []),
  ]
  const outcome = restored === 0 ? 'kept' : 'restored'
  return { outcome, detail: remarks.join('; '), records: [...records.values()] }
}

function open({ key, value }: KeyRecord, clusterKeys: readonly Uint8Array[]): Secret | null {
  const kind = kindOf(nameOf(key))
  return unseal(kind, decodeSealed(kind, value), clusterKeys)
}
