// @long: run by `npm run test:long`

import { clusterState } from './clients/cluster-state.ts'
import { npmClient } from './clients/npm.ts'
import { scenariosTest } from './cluster.ts'
import { transcripts, withoutLeader } from './golden/transcripts.ts'

// The transcripts name everything that is there, so they come first.
scenariosTest(
  "Consul's API as its clients use it",
  { nodes: 3 },
  {
    'recorded requests of clients are answered as recorded, by the leader and by a follower': transcripts,
    'npm consul, unchanged, through the leader and a follower': npmClient,
    'deleting all keys leaves the cluster what it keeps in keys itself': clusterState,
    'what is recorded of a node without a leader': withoutLeader,
  },
)
