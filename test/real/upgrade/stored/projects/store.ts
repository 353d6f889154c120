import type { ProjectStore } from '../../../../../providers/projects/model/store.ts'
import { projectsOver } from '../../../../agent/features/projects/api/fixtures.ts'
import { FakeConsensus } from '../../../../agent/http/fake-consensus.ts'

export const BACKED_UP = 'constellation/feature-state/projects/'
export const TRANSIENT = 'constellation/claim/feature-state/projects/'

/** The key prefix under which 0.7.0 and 0.8.0 have stored each kind of record, by its field in `ProjectStore`. */
export const KEYS = {
  projects: `${BACKED_UP}projects/`,
  secrets: `${BACKED_UP}secrets/`,
  backups: `${BACKED_UP}backups/`,
  formerGroups: `${BACKED_UP}former-groups/`,
  reports: `${TRANSIENT}copies/`,
  moves: `${TRANSIENT}moves/`,
  pools: `${TRANSIENT}pools/`,
  queues: `${TRANSIENT}jobs/`,
  runs: `${TRANSIENT}runs/`,
  tags: `${TRANSIENT}tags/`,
} as const

/** Returns today's store after it has read these records, which are given by their keys. */
export async function storeWith(records: Readonly<Record<string, unknown>>): Promise<ProjectStore> {
  const client = new FakeConsensus()
  for (const [key, record] of Object.entries(records)) {
    const value = Buffer.from(JSON.stringify(record))
    await client.propose({ type: 'kv.txn', operations: [{ verb: 'set', key, value, flags: 0n }] }, {})
  }
  const { store } = projectsOver(client).context
  await store.refresh({})
  return store
}
