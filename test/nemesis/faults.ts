import { IS_ON_ETCD } from '../real/etcd-servers.ts'
import type { Fault } from './fault.ts'
import { ACCESS_FAULTS } from './faults-access.ts'
import { CLUSTER_FAULTS } from './faults-cluster.ts'
import { ETCD_FAULTS } from './faults-etcd.ts'
import { LEASE_FAULTS } from './faults-lease.ts'
import { NETWORK_FAULTS } from './faults-network.ts'
import { PROCESS_FAULTS } from './faults-process.ts'

/** Every fault there is. */
export const FAULTS: readonly Fault[] = [
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...LEASE_FAULTS,
  ...CLUSTER_FAULTS,
  ...ACCESS_FAULTS,
  ...(IS_ON_ETCD ? ETCD_FAULTS : []),
]
