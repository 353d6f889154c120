import { isDeepStrictEqual } from 'node:util'
import { type KeyRecord, SETTINGS_KEY } from '../../../consensus/client.ts'
import { counted } from '../../../runtime/words.ts'
import type { PartDecision, RestoreTarget } from '../snapshot/decision.ts'
import { BY_INIT, decodeRecord } from './record.ts'

/**
 * Decides whose settings count after a restore. A snapshot of this cluster needs no choice and brings its settings back. Nor does
 * one that only lacks what `init` gave this cluster, which then stays.
 */
export function decideSettings(
  saved: readonly KeyRecord[],
  { view, isOwn, choices }: RestoreTarget,
): PartDecision {
  const present = view.kvGet(SETTINGS_KEY)
  const ours = decodeRecord(present?.value) ?? {}
  const theirs = decodeRecord(saved[0]?.value) ?? {}
  const names = Object.keys({ ...ours, ...theirs }).filter(
    (name) => !isDeepStrictEqual(ours[name]?.value, theirs[name]?.value),
  )
  const differing = names.join(', ')
  const needsChoice = differing !== '' && !isOwn && choices.settings === undefined
  const isOnlyInit = names.every((name) => !(name in theirs) && ours[name]?.setBy.startsWith(BY_INIT))
  if (choices.settings === 'keep' || (needsChoice && isOnlyInit)) {
    const detail = differing === '' ? 'the snapshot has the same' : `the snapshot differs in ${differing}`
    return { outcome: 'kept', detail, records: present === undefined ? [] : [present] }
  }
  if (needsChoice) {
    return {
      refusal: `this snapshot is of another cluster and would change ${differing}; choose with --settings keep or --settings restore (?settings= over HTTP)`,
    }
  }
  if (saved.length === 0 && differing === '') return { outcome: 'absent', detail: '', records: [] }
  const detail = counted(Object.keys(theirs).length, 'setting') + (differing && `; changed: ${differing}`)
  return { outcome: 'restored', detail, records: saved }
}
