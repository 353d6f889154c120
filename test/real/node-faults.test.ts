// @long: run by `npm run test:long`

import { scenariosTest } from './cluster.ts'
import { killFollower } from './faults/kill-follower.ts'
import { noQuorum } from './faults/no-quorum.ts'
import { GRACE_MS, routersOutlive } from './faults/traefik-grace.ts'

const env = { CONSTELLATION_PROVIDERS_TRAEFIK_GRACE: `${GRACE_MS}ms` }

// The first looks for names that the others register.
scenariosTest(
  'three nodes lose one and two',
  { nodes: 3, env },
  {
    'routers outlive their service over the death of the lease holder and restarts, the same on every node':
      routersOutlive,
    'a killed follower fails, and returns by itself': killFollower,
    'without a quorum: no writes, but every view': noQuorum,
  },
)
