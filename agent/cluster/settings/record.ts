import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { SETTINGS_KEY, type StateView } from '../../../consensus/client.ts'
import { fieldsOf, isObject } from '../../../runtime/json.ts'

/** One value that the cluster has committed. */
interface CommittedSetting {
  /** In the form of `config/written.ts`. */
  readonly value: unknown
  readonly setBy: string
  /** ISO 8601, by the clock of the node that took the request. */
  readonly setAt: string
}

/** What the cluster has committed, by the path of the setting. It may have names and fields of a later release. */
export type SettingsRecord = Readonly<Record<string, CommittedSetting>>

/** The record as a node saw it last. The node needs it before its store is open, and a client stores no log at all. */
export interface SeenRecord {
  readonly clusterId: string | null
  /** The state had this record at this index of the log. */
  readonly index: number
  readonly settings: SettingsRecord
  /** No cluster has these settings yet: `init` left them for the agent to commit in the one that it creates. */
  readonly isProposal?: boolean
}

/** `setBy` of the values that a cluster was created with begins so. The name of the node follows. */
export const BY_INIT = 'init on '

export const RECORD_BYTES_MAX = 64 * 1024
const NOTHING_SEEN: SeenRecord = { clusterId: null, index: 0, settings: {} }

/** The value of the key that holds the record. */
export function encodeRecord(settings: SettingsRecord): Uint8Array {
  return Buffer.from(JSON.stringify({ settings }))
}

/** The record in the value of its key: empty without a value, and null if the bytes are something else. */
export function decodeRecord(bytes: Uint8Array | undefined): SettingsRecord | null {
  if (bytes === undefined) return {}
  try {
    const { settings } = JSON.parse(Buffer.from(bytes).toString())
    return bytes.length <= RECORD_BYTES_MAX && isRecord(settings) ? settings : null
  } catch {
    return null
  }
}

/** The record in this state; null if its key holds something else. */
export function seenIn(view: StateView, clusterId: string | null): SeenRecord | null {
  const settings = decodeRecord(view.kvGet(SETTINGS_KEY)?.value)
  return settings && { clusterId, index: view.appliedIndex, settings }
}

/** Where a node keeps its `SeenRecord`, as JSON. */
export function seenFile(dataDir: string): string {
  return join(dataDir, 'settings.json')
}

/** Reads that file. If it is missing, nothing was seen. If it cannot be read, `warn` also gets a sentence. */
export function readSeen(dataDir: string, warn: (line: string) => void): SeenRecord {
  try {
    const seen = JSON.parse(readFileSync(seenFile(dataDir), 'utf8')) as SeenRecord
    if (Number.isSafeInteger(seen.index) && isRecord(seen.settings)) return seen
    throw new Error('it holds something else')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code !== 'ENOENT' && code !== 'ENOTDIR')
      warn(
        `${seenFile(dataDir)} cannot be read (${code ?? message}), so what the cluster has set is not known here`,
      )
    return NOTHING_SEEN
  }
}

/** Whether decoded JSON has the form of a record. */
export function isRecord(value: unknown): value is SettingsRecord {
  if (!isObject(value)) return false
  return Object.values(value)
    .map(fieldsOf)
    .every(
      (each) => each.value !== undefined && typeof each.setBy === 'string' && typeof each.setAt === 'string',
    )
}
