import { setTimeout as sleep } from 'node:timers/promises'
import { isMaintenance } from '../../../../discovery/health/maintenance.ts'
import type { ContainerFate } from '../../../../providers/docker/source.ts'
import type { Traffic } from '../../../../providers/projects/runner/collaborators.ts'
import type { Host } from '../../../contract/host.ts'

/** The other hosts hear of a change within this time, also without a Traefik: their DNS answers and tunnels follow it. */
const GOSSIP_MS = 500

/** The requests to the containers of this host, as the catalog and the Traefiks have them. Needs the Docker source. */
export function createTraffic({ views, catalog }: Pick<Host, 'views' | 'catalog'>): Traffic {
  if (views.containers === undefined) throw new Error('projects need providers.docker')
  const { source, shares } = views.containers
  const fateOf = (id: string): ContainerFate | undefined =>
    source.fates().find(({ translation }) => translation.container.id === id)
  return {
    steer: (project, given) => shares.set(project, given),
    applied: async (containers, signal) => {
      if (!containers.some((id) => fateOf(id)?.instance)) return
      await Promise.all([views.routesApplied?.(signal), sleep(GOSSIP_MS, null, { signal })])
    },
    problemOf: (id) => {
      const fate = fateOf(id)
      if (fate?.translation.container.state !== 'running') return 'the agent has not seen it run yet'
      if (fate.instance === null) return fate.problems.find(({ code }) => code === 'refused')?.message ?? null
      const failing = catalog.local
        .record()
        .checks.values()
        .find(
          (check) =>
            check.serviceId === fate.instance && check.status === 'critical' && !isMaintenance(check),
        )
      return failing === undefined ? null : failing.output || `"${failing.name}" has not passed yet`
    },
  }
}
