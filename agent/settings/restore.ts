import { isDeepStrictEqual } from 'node:util'
import { type ConsensusClient, type KeyRecord, SETTINGS_KEY, supersedes } from '../../consensus/client.ts'
import type { Archive } from '../snapshot/archive.ts'
import { SettingsError } from './errors.ts'
import { decodeRecord } from './record.ts'

/**
 * The keys to restore from an archive, with the settings that the operator chose: `keep` those of the cluster, or `restore`
 * those of the archive. An archive of this cluster needs no choice and brings its settings back.
 * @throws SettingsError `SET_FOREIGN` if an archive of another cluster would change settings unasked; ConsensusError
 */
export async function withChosenSettings(
  { meta, records }: Archive,
  choice: 'keep' | 'restore' | undefined,
  client: Pick<ConsensusClient, 'read' | 'status'>,
): Promise<Iterable<KeyRecord>> {
  const here = client.status().clusterId ?? ''
  const isOwn = here === meta.clusterId || supersedes(here, meta.clusterId ?? '')
  if (choice === 'restore' || (choice === undefined && isOwn)) return records
  const present = (await client.read('consistent')).view.kvGet(SETTINGS_KEY)
  if (choice === 'keep') return { [Symbol.iterator]: () => replaced(records, present) }
  const ours = decodeRecord(present?.value) ?? {}
  const theirs = decodeRecord(Iterator.from(records).find(({ key }) => key === SETTINGS_KEY)?.value) ?? {}
  const names = Object.keys({ ...ours, ...theirs }).filter(
    (name) => !isDeepStrictEqual(ours[name]?.value, theirs[name]?.value),
  )
  if (names.length === 0) return records
  throw new SettingsError(
    'SET_FOREIGN',
    `this snapshot is of another cluster and would change ${names.join(', ')}; choose with --settings keep or --settings restore (?settings= over HTTP)`,
  )
}

/** Keeps the order of the keys. */
function* replaced(records: Iterable<KeyRecord>, settings: KeyRecord | undefined): Generator<KeyRecord> {
  yield* Iterator.from(records).filter(({ key }) => key < SETTINGS_KEY)
  if (settings !== undefined) yield settings
  yield* Iterator.from(records).filter(({ key }) => key > SETTINGS_KEY)
}
