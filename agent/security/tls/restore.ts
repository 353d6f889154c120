import { AUTHORITY_KEY, type KeyRecord } from '../../../consensus/client.ts'
import type { RingStore } from '../../../discovery/keyring/ring-store.ts'
import type { Decision, Target } from '../../cluster/snapshot/decision.ts'
import { parseSealed, seal, unseal } from '../secrets/seal.ts'

const OR_KEEP = 'or go on without that root with --tls-root keep (?tls-root=keep over HTTP)'

/** Decides which certificate authority the cluster has after a restore. */
export function decideAuthority(
  saved: readonly KeyRecord[],
  { view, isOwn, choices: { tlsRoot, oldKey } }: Target,
  ring: Pick<RingStore, 'ring' | 'keys'>,
): Decision {
  const present = view.kvGet(AUTHORITY_KEY)
  const records = present === undefined ? [] : [present]
  const sealed = parseSealed(saved[0]?.value)
  if (sealed === null)
    return { outcome: 'absent', detail: present ? 'the root of this cluster stays' : '', records }
  if (unseal(parseSealed(present?.value), ring.keys())?.cert === sealed.cert)
    return { outcome: 'restored', detail: 'this cluster has the same root', records }
  const pair = unseal(sealed, oldKey === undefined ? ring.keys() : [...ring.keys(), oldKey])
  // This cluster has given up both that root and its key, as one does after a leak.
  const wasRetired = isOwn && pair === null && tlsRoot === undefined && oldKey === undefined
  if (tlsRoot === 'keep' || wasRetired) {
    const detail = 'the root of the snapshot is dropped; clients need the one of `constellation tls ca`'
    return { outcome: 'kept', detail, records }
  }
  const [primary] = ring.keys()
  if (primary === undefined)
    return {
      refusal: `the snapshot has a TLS root, which needs a cluster key here; set cluster.key_file, ${OR_KEEP}`,
    }
  if (pair === null) {
    const tried = oldKey === undefined ? 'no key of this cluster opens' : 'the given key does not open'
    return {
      refusal: `${tried} the TLS root of the snapshot; name the cluster key of that time with --old-key-file FILE, ${OR_KEEP}`,
    }
  }
  // It is sealed anew, because the versions of another keyring mean nothing here.
  const value = Buffer.from(seal(pair, primary, ring.ring?.primary.version ?? 0))
  return {
    outcome: 'restored',
    detail: present ? 'it replaces the root that this cluster had' : 'nodes with tls.auto use it',
    records: [{ key: AUTHORITY_KEY, value, flags: 0n }],
  }
}
