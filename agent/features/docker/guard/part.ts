import { join } from 'node:path'
import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import type { DockerSource } from '../../../../providers/docker/source.ts'
import { GuardContainers } from '../../../../providers/guard/containers.ts'
import { DeadlineFolder } from '../../../../providers/guard/deadlines.ts'
import { Guard } from '../../../../providers/guard/guard.ts'
import { ownProgram } from '../../../../providers/helpers/program.ts'
import { isOverloaded, OVERLOAD_REMEDY } from '../../../../runtime/overload.ts'
import type { Host } from '../../../contract/host.ts'
import type { Finding } from '../../../findings/finding.ts'
import { isStoppedForGood } from '../../../process/stop-kind.ts'
import { finding } from '../codes.ts'
import type { DockerConfig } from '../settings.ts'
import type { GuardedCollaborators } from './guarded-leases.ts'
import { PROJECT_CLAIMS } from './project-fence.ts'
import { renewalAccess } from './renewal-relay.ts'

/** Gives this host its guard. That runs whatever the settings say, since it also removes the guard of an earlier run. */
export function setUpGuard(
  host: Host,
  { socket, runOnce }: DockerConfig,
  {
    engine,
    source,
    ownContainer,
  }: { readonly engine: DockerEngine; readonly source: DockerSource; readonly ownContainer: string },
): GuardedCollaborators {
  const { node, client, clock, log, readiness } = host
  const folder = join(host.config().dataDir, 'guard', 'shared')
  const containers = new GuardContainers(
    {
      node,
      folder,
      socket,
      ownContainer,
      withRunOnce: runOnce,
      program: () => ownProgram(undefined, 'providers/guard'),
    },
    { engine, source },
  )
  const guard = new Guard({
    deadlines: new DeadlineFolder(folder, clock),
    containers,
    source,
    timers: clock,
    log,
  })
  host.run('the guard', guard)
  host.findings.add({
    find: () => guardFindings(node, guard.problem, guard.isNeededBy(PROJECT_CLAIMS), guard.isLate),
    onChange: (listener) => guard.onChange(listener),
  })
  let forGood: Promise<boolean> | undefined
  const mayReturn = async (): Promise<boolean> => {
    // A part that stops while the agent runs on yields to another cluster.
    if (!readiness.isStopping || readiness.isLeaving) return false
    forGood ??= isStoppedForGood(clock)
    return !(await forGood)
  }
  return { guard, source, client, clock, log, mayReturn, renewalAccess: renewalAccess(host) }
}

const LATE_REMEDY =
  'The agent keeps trying, with longer time limits. Look for a slow disk or a failed start in `journalctl -u docker`.'

/** @param problem why the host has no guard though it needs one; null if all is well */
export function guardFindings(
  node: string,
  problem: string | null,
  hasProjects: boolean,
  isLate = false,
): readonly Finding[] {
  if (problem === null) return []
  const result = hasProjects
    ? 'projects that run once cannot start here'
    : 'nothing stops a run-once copy if this agent freezes or stays dead'
  return [
    finding('guard-missing', {
      node,
      seen: `${result}: ${problem}`,
      ...(hasProjects && { severity: 'fail' }),
      ...(isLate && { remedy: isOverloaded() ? OVERLOAD_REMEDY : LATE_REMEDY }),
    }),
  ]
}
