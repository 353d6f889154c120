import { forgetContainers } from '../../../providers/docker/catalog/forget.ts'
import { onFirstUse } from '../../../runtime/on-first-use.ts'
import type { Host } from '../../contract/host.ts'
import { skipped } from '../../findings/finding.ts'
import { addressSources } from './address-findings.ts'
import { relayRenewals } from './guard/renewal-relay.ts'
import { addDockerRoutes } from './routes.ts'
import type { DockerConfig } from './settings.ts'
import { besideOthers, NOT_SET } from './unread.ts'

const followEngineModule = onFirstUse<typeof import('./follow-engine.ts')>(import.meta, './follow-engine.ts')

/** Turns the containers of this host into services of this node. If that is off, it removes those of an earlier run. */
export function setUp(host: Host<DockerConfig | null>): void {
  const settings = host.options()
  if (settings === null) {
    const start = async (): Promise<void> =>
      forgetContainers({ local: host.catalog.local, health: host.health })
    host.run('the Docker source', { start, stop: async () => {} }, { startsEarly: true })
    const isChosen = () => host.config().origin.found.has('providers.docker')
    host.findings.add({
      find: () => (isChosen() ? [] : besideOthers(host.node, host.catalog.store)),
      summaries: () => [isChosen() ? skipped('docker', 'providers.docker is off') : NOT_SET],
    })
  } else host.views.docker = followEngineModule().followEngine(host, settings)
  relayRenewals(host)
  for (const source of addressSources(host)) host.findings.add(source)
  host.views.runOnceClaimants = async () =>
    (await import('./run-once-leases.ts')).runOnceClaimants(host.client)
  addDockerRoutes(host.routes, host.views.docker ?? null)
}
