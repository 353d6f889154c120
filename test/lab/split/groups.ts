import type { Group } from '../projects/groups.ts'
import { FAULTS } from './faults.ts'
import { LIFE } from './life.ts'
import { LINES } from './lines.ts'
import { NETWORKS } from './networks.ts'
import { RABBITMQ } from './rabbitmq.ts'
import { SPEED } from './speed.ts'

/** For the command line, where it stands among the rows. */
export const SPLIT = {
  name: 'split',
  what: 'all groups that begin with split-: one project on several hosts',
}

export const SPLIT_GROUPS: readonly Group[] = [
  {
    name: 'split-networks',
    what: 'names, who reaches whom, order and jobs, with BusyBox',
    scenes: [...NETWORKS, ...LIFE],
  },
  {
    name: 'split-miniflux',
    what: 'Miniflux on three hosts through power cuts, killed agents and updates',
    isTimed: true,
    scenes: FAULTS,
  },
  {
    name: 'split-speed',
    what: 'a network across hosts beside a published port and a tunnel',
    isTimed: true,
    scenes: SPEED,
  },
  {
    name: 'split-rabbitmq',
    what: 'three RabbitMQ nodes keep a quorum queue through a power cut',
    scenes: RABBITMQ,
  },
  {
    name: 'split-lines',
    what: 'Miniflux with packet loss and delay, and behind NAT',
    isTimed: true,
    scenes: LINES,
  },
]
