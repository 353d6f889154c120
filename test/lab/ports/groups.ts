import type { Group } from '../projects/groups.ts'
import { EDGES } from './edges.ts'
import { FOLLOW } from './follow.ts'
import { REDIRECT } from './redirect.ts'
import { WITHOUT_BALANCER } from './without-balancer.ts'

export const PORT_GROUPS: readonly Group[] = [
  {
    name: 'ports',
    what: 'git over ssh, DNS and mail through moves, a reboot and a power cut',
    isTimed: true,
    scenes: [FOLLOW],
  },
  {
    name: 'ports-address',
    what: 'an own address without a floating one, on one host and on hosts that join later',
    isBare: true,
    isTimed: true,
    scenes: [WITHOUT_BALANCER],
  },
  {
    name: 'ports-edges',
    what: 'ports that others use, a drill, restarts of Docker and a lost quorum',
    isTimed: true,
    scenes: [EDGES],
  },
  {
    name: 'ports-redirect',
    what: 'local clients of a forwarded port, a closed firewall and a crash of the agent',
    isTimed: true,
    scenes: [REDIRECT],
  },
]
