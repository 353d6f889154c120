import { join } from 'node:path'
import { StartGate } from '../../../../providers/projects/runner/start-gate.ts'
import { bootIdOf } from '../../../../runtime/boot-id.ts'
import type { Host } from '../../../contract/host.ts'
import type { ProjectsOptions } from '../settings.ts'

/** Creates the gate of the runner. While it waits after a boot, this host does not lead either, and so has no floating address. */
export function setUpStartGate(host: Host<ProjectsOptions>, startRunner: () => void): StartGate {
  const { client, clock: timers, log } = host
  const onOpen = (): void => {
    if (gate.isFirstStart) host.stopWaitingForOtherHost()
    startRunner()
  }
  const isOtherHostOn = async (): Promise<boolean> => {
    // The host that took over may have been replaced since.
    if (host.membership.members().some(({ id, status }) => status === 'alive' && id !== host.mesh.id))
      return true
    const { whyOtherHostIsOn } = await import('../../../cluster/recovery/knock.ts')
    return (await whyOtherHostIsOn(host)) !== null
  }
  const gate = new StartGate(
    {
      file: join(host.config().dataDir, 'projects-boot'),
      bootId: bootIdOf(process.env),
      bootWaitMs: () => host.options().bootWaitMs,
    },
    { client, timers, log, isOtherHostOn, onOpen },
  )
  host.waitForOtherHost(async () => (gate.isFirstStart ? Infinity : 0))
  return gate
}
