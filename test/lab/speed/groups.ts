import type { Group } from '../projects/groups.ts'
import { GUARDED_FAILOVER } from './guard.ts'
import { MEMORY } from './memory.ts'
import { MOVE } from './move.ts'
import { PLAN } from './plan.ts'
import { RESTART } from './restart.ts'
import { FIRST_DEPLOY, TEN_COPIES, UPDATE } from './rollouts.ts'
import { SILENT_AGENT } from './silent-agent.ts'
import { SWITCH } from './switch.ts'

/** For the command line, where it stands among the rows. */
export const SPEED = { name: 'speed', what: 'all groups that begin with speed-' }

export const SPEED_GROUPS: readonly Group[] = [
  { name: 'speed-guard', what: 'a power cut under a project that runs once', scenes: [GUARDED_FAILOVER] },
  { name: 'speed-restart', what: 'what a restart of the agent costs an unpublished port', scenes: [RESTART] },
  {
    name: 'speed-silent',
    what: "what a dead or frozen agent costs its host's Gitea",
    scenes: [SILENT_AGENT],
  },
  PLAN,
  { name: 'speed-deploy', what: 'the first deploy of a site', scenes: FIRST_DEPLOY },
  { name: 'speed-update', what: 'an update of two copies, beside swarm and plain Compose', scenes: UPDATE },
  { name: 'speed-ten', what: 'an update of ten copies on ten hosts', scenes: TEN_COPIES },
  {
    name: 'speed-memory',
    what: 'the memory of idle hosts, with helper containers and without',
    installs: 'eeb878ce',
    scenes: [MEMORY],
  },
  { name: 'speed-move', what: 'the downtime of Gitea in a move without a standby', scenes: MOVE },
  {
    name: 'speed-switch',
    what: 'the downtime of Gitea for --standby and switchovers, beside plain Compose',
    scenes: [SWITCH],
  },
]
