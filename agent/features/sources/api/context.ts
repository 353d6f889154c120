import type { Copies } from '../../../../providers/sources/copies.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import type { HostAnswer } from './hosts.ts'
import type { SourceWriteContext } from './requests.ts'

/** What stands behind the routes of sources. */
export interface SourceRoutesContext extends SourceWriteContext, Pick<Clock, 'wall'> {
  readonly node: string
  readonly copies: Pick<Copies, 'manifest' | 'obtain'>
  /** What each host has of these sources. It needs no leader, and never rejects. */
  askHosts(names: readonly string[], signal: AbortSignal): Promise<readonly HostAnswer[]>
  hasLeader(): boolean
}
