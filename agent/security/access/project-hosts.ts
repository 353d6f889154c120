import type { Logger } from 'pino'
import type { CallOptions, ConsensusClient } from '../../../consensus/client.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { AccessControl } from './access-control.ts'
import { AccessChanges } from './state/changes.ts'
import { drop, put } from './state/records.ts'

const RETRY_MS = 2_000

interface Collaborators {
  readonly consensus: Pick<ConsensusClient, 'read' | 'propose'>
  readonly access: Pick<AccessControl, 'node' | 'runsProjects' | 'directory' | 'current' | 'onChange'>
  readonly log: Logger
}

/**
 * Keeps the record that says whether this node runs projects. It lies among the rules and not in gossip: anybody can make
 * the cluster forget a member while access control is off, and no write commits under rules older than the record.
 */
export function projectHostLoop(collaborators: Collaborators): Loop {
  const { access, log } = collaborators
  return new Loop(
    { retryMs: RETRY_MS },
    {
      async step(signal) {
        if (access.directory.records['project-host'].has(access.node) !== access.runsProjects)
          await setProjectHost(new AccessChanges(collaborators), access.node, access.runsProjects, { signal })
        return Number.POSITIVE_INFINITY
      },
      failed: (err) => log.debug({ err }, 'cannot record yet whether this node runs projects'),
      watch: (wake) => [access.onChange(wake)],
    },
  )
}

/** Records whether a node runs projects. @throws as `AccessChanges.make` */
export async function setProjectHost(
  changes: AccessChanges,
  node: string,
  runsProjects: boolean,
  call: CallOptions,
): Promise<void> {
  await changes.make(
    () => [runsProjects ? put('project-host', { id: node }) : drop('project-host', node)],
    call,
  )
}
