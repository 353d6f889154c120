import { join } from 'node:path'
import { pino } from 'pino'
import { Queries, type QueryCollaborators } from '../../../../agent/features/queries/queries.ts'
import { SealedMap } from '../../../../agent/security/secrets/sealed-map.ts'
import type { ConsensusClient } from '../../../../consensus/client.ts'
import type { Catalog } from '../../../../discovery/catalog/types.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { ThreeMembers } from '../../http/fake-discovery.ts'

export const PREFIX = 'constellation/feature-state/queries/'

/** The queries of a node without a cluster key. They are not started. */
export function queriesOver(
  client: ConsensusClient,
  catalog: Catalog,
  {
    dataDir,
    ...more
  }: { readonly dataDir: string } & Pick<QueryCollaborators, 'access'> & Partial<QueryCollaborators>,
): Queries {
  const log = pino({ level: 'silent' })
  const ring = { ring: null, keys: () => [], onChange: () => () => {}, beforeRemoval: () => () => {} }
  return new Queries(
    { prefix: PREFIX, file: join(dataDir, 'queries.json') },
    {
      ...{ client, catalog, log, clock: systemClock },
      secrets: new SealedMap({ dataDir }, { client, ring, log }),
      membership: new ThreeMembers(),
      readiness: { caughtUpIndex: 1, complete: true, whenComplete: async () => true },
      ...more,
    },
  )
}
