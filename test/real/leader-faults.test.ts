// @long: run by `npm run test:long`

import { scenariosTest } from './cluster.ts'
import { tellEvents } from './faults/events.ts'
import { handOver } from './faults/hand-over.ts'
import { killAll } from './faults/kill-all.ts'
import { killLeader } from './faults/kill-leader.ts'
import { pauseLeader } from './faults/pause-leader.ts'

scenariosTest(
  'a cluster of three loses every node at once, and its leader in three ways',
  { nodes: 3 },
  {
    'kill -9 of every node in the middle of writes loses nothing acknowledged': killAll,
    'a leader that is told to stop hands everything over': handOver,
    'a killed leader is replaced, and so is the holder of the leases': killLeader,
    'a leader that was paused comes back as a follower': pauseLeader,
    'every node tells what happens, once, also to who was away': tellEvents,
  },
)
