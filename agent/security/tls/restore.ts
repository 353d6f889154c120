import type { KeyRecord } from '../../../consensus/client.ts'
import type { PartDecision, RestoreTarget } from '../../cluster/snapshot/decision.ts'
import { planSecret } from '../secrets/restore.ts'
import type { SealingKeyring } from '../secrets/seal.ts'
import { AUTHORITY } from './authority-secret.ts'

const OR_KEEP = 'or go on without that root with --tls-root keep (?tls-root=keep over HTTP)'

/** Decides which certificate authority the cluster has after a restore. */
export function decideAuthority(
  saved: readonly KeyRecord[],
  target: RestoreTarget,
  ring: SealingKeyring,
): PartDecision {
  const { tlsRoot: choice, oldKeys } = target.choices
  const { outcome, records } = planSecret(AUTHORITY, saved[0], target, { ring, choice })
  const hasRoot = target.view.kvGet(AUTHORITY.key) !== undefined
  switch (outcome) {
    case 'absent':
      return { outcome, detail: hasRoot ? 'the root of this cluster stays' : '', records }
    case 'same':
      return { outcome: 'restored', detail: 'this cluster has the same root', records }
    case 'kept': {
      const detail = 'the root of the snapshot is dropped; clients need the one of `constellation tls ca`'
      return { outcome, detail, records }
    }
    case 'resealed': {
      const detail = hasRoot ? 'it replaces the root that this cluster had' : 'nodes with tls.auto use it'
      return { outcome: 'restored', detail, records }
    }
    case 'no-key':
      return {
        refusal: `the snapshot has a TLS root, which needs a cluster key here; set cluster.key_file, ${OR_KEEP}`,
      }
    case 'locked': {
      const tried = oldKeys === undefined ? 'no key of this cluster opens' : 'the given key does not open'
      return {
        refusal: `${tried} the TLS root of the snapshot; name the cluster key of that time with --old-key-file FILE, ${OR_KEEP}`,
      }
    }
  }
}
