import { type KeyRecord, keyToText } from '../../../consensus/client.ts'
import { fieldsOf, parseJson } from '../../../runtime/json.ts'
import { named } from '../../cluster/snapshot/decision.ts'
import { kindOf, SECRET_NAMES_PREFIX } from '../../security/secrets/names.ts'

/**
 * Decides which sealed value each name of `constellation secrets` has after a restore. A value that no name points to is deleted
 * within seconds, and may be the only copy of a password that is in use. So a name keeps its value unless `replaces`.
 * @param opens whether the cluster can read the sealed value in this key after the restore
 */
export function decideNames(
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
export function valueKeyOf({ value }: KeyRecord): string {
  const { revision } = fieldsOf(parseJson(Buffer.from(value).toString()))
  return kindOf(`project-secret/${revision}`).key
}
