import { isDeepStrictEqual } from 'node:util'
import { type KeyRecord, keyToText, textToKey } from '../../../consensus/client.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { named, type PartDecision, type RestoreTarget } from '../../cluster/snapshot/decision.ts'
import { amountsOf } from '../../security/secrets/amounts.ts'
import { kindOf, nameOf, SECRET_NAMES_PREFIX, SECRETS_PREFIX } from '../../security/secrets/names.ts'
import {
  decodeSealed,
  encodeSealed,
  type SealingKeyring,
  type Secret,
  seal,
  unseal,
} from '../../security/secrets/seal.ts'

const OR_KEEP = 'or go on without them with --secrets keep (?secrets=keep over HTTP)'

/** What the restored records of projects, backup policies and sources refer to. */
export interface Needs {
  readonly sealedNames: readonly string[]
  /** Names of `constellation secrets`. */
  readonly secrets: readonly string[]
}

/** What the cluster can decrypt after a restore. */
export interface Readable {
  value(sealedName: string): boolean
  /** @param name as in `constellation secrets` */
  secret(name: string): boolean
}

/**
 * Decides which secrets of `SealedMap` the cluster has after a restore. It keeps its own and gains those that it lacks: an old
 * snapshot must not replace a renewed certificate by an expired one. With `restore`, those of the snapshot win. The values
 * of `constellation secrets` never change under their sealed names; `decideNames` applies the same rule to the names that users gave.
 */
export function decideSecrets(
  part: readonly KeyRecord[],
  { view, isOwn, choices }: RestoreTarget,
  ring: SealingKeyring,
  needs: Needs,
): PartDecision {
  const { secrets: choice, oldKeys } = choices
  const present = view.kvList(SECRETS_PREFIX)
  const presentNames = view.kvList(SECRET_NAMES_PREFIX)
  const isName = ({ key }: KeyRecord): boolean => key.startsWith(SECRET_NAMES_PREFIX)
  const saved = part.filter((record) => !isName(record))
  const ours = [...present, ...presentNames]
  if (saved.length === 0) return { outcome: 'absent', detail: '', records: ours }
  const keys = oldKeys === undefined ? ring.keys() : [...ring.keys(), ...oldKeys]
  const records = new Map<string, KeyRecord>(present.map((each) => [each.key, each]))
  const differing = saved.filter((record) => !isSame(record, records.get(record.key), keys))
  if (choice === 'keep') {
    const { remarks } = decideNames(part.filter(isName), presentNames, () => true, false)
    if (differing.length === 0 && remarks.length === 0)
      return { outcome: 'restored', detail: '', records: ours }
    return { outcome: 'kept', detail: 'those of the snapshot are dropped', records: ours }
  }
  const readable = new Set(present.filter((each) => open(each, ring.keys()) !== null).map(({ key }) => key))
  const wanted = saved.filter(({ key }) => choice === 'restore' || !readable.has(key))
  if (wanted.length > 0 && ring.keys().length === 0)
    return {
      refusal: `the snapshot has sealed values, such as certificates or projects, which need a cluster key here; set cluster.key_file, ${OR_KEEP}`,
    }

  const locked: KeyRecord[] = []
  for (const record of wanted) {
    const kind = kindOf(nameOf(record.key))
    const secret = open(record, keys)
    if (secret === null) locked.push(record)
    // It is sealed anew, because the versions of another keyring mean nothing here.
    else records.set(record.key, { ...record, value: encodeSealed(kind, seal(kind, secret, ring)) })
  }
  const has = readableIn(ours, ring)
  const lacked = new Set(
    needs.secrets.filter((name) => !has.secret(name)).map((name) => SECRET_NAMES_PREFIX + textToKey(name)),
  )
  const needed = new Set([
    ...needs.sealedNames.map((name) => kindOf(name).key),
    ...part.filter(({ key }) => lacked.has(key)).map(valueKeyOf),
  ])
  // This cluster has given up both those secrets and their key, as one does after a leak. It cannot have given up what the restore needs.
  const wereRetired =
    isOwn && choice === undefined && oldKeys === undefined && !locked.some(({ key }) => needed.has(key))
  if (locked.length > 0 && !wereRetired) {
    const tried = oldKeys === undefined ? 'no key of this cluster opens' : 'the given key does not open'
    return {
      refusal: `${tried} ${amounts(locked)} of the snapshot; name the cluster key of that time with --old-key-file FILE, ${OR_KEEP}`,
    }
  }
  const unopened = new Set(locked)
  const restored = wanted.filter((record) => !unopened.has(record))
  const opening = new Set([...readable, ...restored.map(({ key }) => key)])
  const textOf = (name: KeyRecord | undefined): string | undefined => {
    const value = name && records.get(valueKeyOf(name))
    return value && open(value, ring.keys())?.text
  }
  // A credential that was set again to reach a backup has another revision, but does not differ.
  const isNews = (name: KeyRecord): boolean =>
    choice === 'restore' || textOf(name) !== textOf(view.kvGet(name.key))
  const names = decideNames(
    part.filter(isName).filter(isNews),
    presentNames,
    (key) => opening.has(key),
    choice === 'restore',
  )
  const dropped = choice === 'restore' ? [] : differing.filter(({ key }) => readable.has(key))
  const remarks = [
    ...(restored.length > 0 ? [amounts(restored)] : []),
    ...(dropped.length > 0 ? [`this cluster keeps its own for ${amounts(dropped)}`] : []),
    ...(locked.length > 0 ? [`${amounts(locked)} would need --old-key-file`] : []),
    ...names.remarks,
  ]
  // Without a remark, the cluster has all that the snapshot has.
  const outcome = remarks.length > 0 && restored.length === 0 && !names.isChanged ? 'kept' : 'restored'
  return { outcome, detail: remarks.join('; '), records: [...records.values(), ...names.records] }
}

/** Answers whether the cluster can read a sealed value, or the secret with a name, once it has these records. */
export function readableIn(records: readonly KeyRecord[], ring: SealingKeyring): Readable {
  const byKey = new Map(records.map((each) => [each.key, each]))
  const opens = (key: string): boolean => {
    const record = byKey.get(key)
    return record !== undefined && open(record, ring.keys()) !== null
  }
  return {
    value: (sealedName) => opens(kindOf(sealedName).key),
    secret(name) {
      const record = byKey.get(SECRET_NAMES_PREFIX + textToKey(name))
      return record !== undefined && opens(valueKeyOf(record))
    },
  }
}

function amounts(records: readonly KeyRecord[]): string {
  return amountsOf(records.map(({ key }) => nameOf(key)))
}

/** Whether both hold the same secret, which may have been sealed anew since. */
function isSame(saved: KeyRecord, own: KeyRecord | undefined, clusterKeys: readonly Uint8Array[]): boolean {
  const secret = own === undefined ? null : open(own, clusterKeys)
  return secret !== null && isDeepStrictEqual(secret, open(saved, clusterKeys))
}

function open({ key, value }: KeyRecord, clusterKeys: readonly Uint8Array[]): Secret | null {
  const kind = kindOf(nameOf(key))
  return unseal(kind, decodeSealed(kind, value), clusterKeys)
}

/**
 * Decides which sealed value each name of `constellation secrets` has after a restore. A value that no name points to is deleted
 * within seconds, and may be the only copy of a password that is in use. So a name keeps its value unless `replaces`.
 * @param opens whether the cluster can read the sealed value in this key after the restore
 */
function decideNames(
  saved: readonly KeyRecord[],
  present: readonly KeyRecord[],
  opens: (key: string) => boolean,
  replaces: boolean,
): {
  readonly records: readonly KeyRecord[]
  readonly remarks: readonly string[]
  readonly isChanged: boolean
} {
  const records = new Map(present.map((each) => [each.key, each]))
  const [added, replaced, kept]: [string[], string[], string[]] = [[], [], []]
  for (const record of saved) {
    const own = records.get(record.key)
    if (!opens(valueKeyOf(record)) || (own && valueKeyOf(own) === valueKeyOf(record))) continue
    const stays = own !== undefined && !replaces && opens(valueKeyOf(own))
    if (!stays) records.set(record.key, record)
    const names = stays ? kept : own === undefined ? added : replaced
    names.push(keyToText(record.key.slice(SECRET_NAMES_PREFIX.length)))
  }
  const remarks = [
    ...named('back again', added),
    ...named('now has the value of the snapshot', replaced),
    ...named('differs from the snapshot and stays, unless --secrets restore', kept),
  ]
  return { records: [...records.values()], remarks, isChanged: added.length + replaced.length > 0 }
}

/** The key of the sealed value to which the record of a name points. */
function valueKeyOf({ value }: KeyRecord): string {
  const { revision } = fieldsOf(parseJson(Buffer.from(value).toString()))
  return kindOf(`project-secret/${revision}`).key
}
