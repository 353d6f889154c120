import type { PushContext } from '../../../../../agent/features/sources/api/push-routes.ts'
import type { ConsensusClient } from '../../../../../consensus/client.ts'
import type { Blobs } from '../../../../../providers/sources/blobs.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { sourcesOver } from '../api/fixtures.ts'

/** What stands behind the routes of `files push`: real records in `client`, and a host that has every blob but no revision. */
export function pushOver(client: ConsensusClient): PushContext {
  const { context } = sourcesOver(client)
  const blobs = { missing: async () => [] } as unknown as Blobs
  return {
    ...context,
    copies: { ...context.copies, blobs: () => blobs, current: () => null },
    clock: systemClock,
    options: () => ({ keepsCopies: true, mebibytesMax: 1 }),
  }
}
