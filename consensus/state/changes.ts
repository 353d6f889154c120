import { CHANGES_MAX } from './recent-changes.ts'
import type { SortedMap } from './sorted-map.ts'
import type { ByteKey } from './types.ts'

/** A smaller range is always listed, because each watch is looked up in each range. */
const RANGE_KEYS_MIN = 256

/** The keys of a range that was deleted. */
export type DeletedKeys = Pick<SortedMap<unknown>, 'size' | 'keys' | 'firstFrom'>

/** What one entry has changed, for watchers. */
export interface Changes {
  /** Each key once, in the order of the changes. */
  readonly keys: readonly ByteKey[]
  /** Further keys, which are too many to list. Only an entry with more than `CHANGES_MAX` changes has any. */
  readonly ranges: readonly DeletedKeys[]
  readonly sessions: boolean
}

/** Collects the changes of the entry that is being applied. */
export class ChangeList implements Changes {
  readonly keys: ByteKey[] = []
  readonly ranges: DeletedKeys[] = []
  sessions = false

  addDeleted(deleted: DeletedKeys): void {
    const isTooMuch = this.ranges.length > 0 || this.keys.length + deleted.size > CHANGES_MAX
    if (isTooMuch && deleted.size >= RANGE_KEYS_MIN) this.ranges.push(deleted)
    else for (const key of deleted.keys()) this.keys.push(key)
  }
}
