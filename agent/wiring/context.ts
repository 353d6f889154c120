import type { Logger } from 'pino'
import type { Registry } from 'prom-client'
import type { ServiceFilesReport } from '../../providers/service-files/service-files.ts'
import type { AddressFollower } from '../cluster/own-address/follower.ts'
import type { NodeSettings } from '../cluster/settings/node-settings.ts'
import type { Config } from '../config/types.ts'
import type { FeatureViews } from '../contract/views.ts'
import type { Codes } from '../findings/catalog.ts'
import type { DescriptorShares } from '../process/descriptors.ts'

/** What the wiring begins with. Each of its steps takes the result of the one before, and adds its parts to it. */
export interface AgentContext {
  /** The configuration at the start. `settings` has the one in force. */
  readonly config: Config
  readonly settings: NodeSettings
  /** Null if nobody follows the address of the host. */
  readonly address: AddressFollower | null
  readonly log: Logger
  readonly logger: (part: string) => Logger
  readonly metrics: Registry
  readonly descriptors: DescriptorShares
  readonly codes: Codes
  readonly views: FeatureViews
  /** The state of the service files; null if the agent follows none. */
  readonly files: () => ServiceFilesReport | null
}
