import {
  ACCESS_PREFIX,
  type CallOptions,
  type ConsensusClient,
  type KeyRecord,
} from '../../../consensus/client.ts'
import { RESTORING_KEY, recordKey } from './records.ts'

/** How long changes stay blocked if the agent dies during a restore. The restore is given up before that. */
const BLOCKED_MS = 300_000
const RESTORE_MS_MAX = BLOCKED_MS - 30_000

type Restore = (
  records: Iterable<KeyRecord>,
  signal?: AbortSignal,
  onApplied?: CallOptions['onApplied'],
) => Promise<void>

/**
 * A restore that leaves access control as it is: an old archive must neither open the cluster nor bring revoked tokens back.
 * Only a cluster that never had access control takes that of the archive, as the new one after a disaster does.
 */
export function keepingAccess(client: Pick<ConsensusClient, 'read' | 'propose'>, restore: Restore): Restore {
  const isAboutAccess = ({ key }: KeyRecord): boolean => key.startsWith(ACCESS_PREFIX)
  return async (records, signal, onApplied) => {
    const late = AbortSignal.timeout(RESTORE_MS_MAX)
    const value = Buffer.from(crypto.randomUUID())
    const { index } = await client.propose({
      type: 'kv.set',
      key: RESTORING_KEY,
      value,
      flags: 0n,
      ttlMs: BLOCKED_MS,
    })
    try {
      const { view } = await client.read('default')
      const present = view.kvList(ACCESS_PREFIX).filter(({ key }) => key !== RESTORING_KEY)
      const wasSwitched = view.kvGet(recordKey('switch', 'access')) !== undefined
      const keeps = wasSwitched || (present.length > 0 && !Iterator.from(records).some(isAboutAccess))
      const merged = {
        *[Symbol.iterator]() {
          for (const record of records) if (!isAboutAccess(record)) yield record
          yield* present
        },
      }
      await restore(
        keeps ? merged : records,
        signal === undefined ? late : AbortSignal.any([signal, late]),
        onApplied,
      )
    } finally {
      await client.propose({ type: 'kv.delete', key: RESTORING_KEY, cas: index }).catch(() => {
        // The key expires by itself.
      })
    }
  }
}
