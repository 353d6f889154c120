import { existsSync } from 'node:fs'
import { optionsOf } from '../../../config/feature-settings.ts'
import { isLoopback } from '../../../config/host-port.ts'
import type { Host } from '../../../contract/host.ts'
import { isOnHost, isTraefik } from '../poller.ts'
import { RECENT_MS } from '../pollers.ts'
import type { ReloadableTraefik } from '../reloadable-traefik.ts'
import { TRAEFIK_SETTINGS, type TraefikConfig } from '../settings.ts'
import { FOLDER } from '../setup/static-config.ts'
import {
  type RunningTraefik,
  releaseFindings,
  retryObjections,
  runningReleases,
  withheldRetriesFindings,
} from './running-releases.ts'

/** Reports a Traefik on this host whose release is a bad one, and keeps `settings set` from giving it retries. */
export function watchReleases(host: Host<TraefikConfig | null>, traefik: ReloadableTraefik): void {
  const running = (): readonly RunningTraefik[] =>
    runningReleases({
      containers: host.views.docker?.().containers ?? null,
      userAgents: traefik
        .recentPolls()
        .filter(({ userAgent, agoMs }) => isTraefik(userAgent) && agoMs < RECENT_MS)
        .filter(({ address }) => isHere(address.replace(/^::ffff:/, '')))
        .map(({ userAgent }) => userAgent),
      hasFolder: existsSync(FOLDER),
    })
  host.findings.add({
    find: () => {
      const settings = host.options()
      if (settings === null) return []
      return [
        ...releaseFindings(host.node, running(), settings),
        ...withheldRetriesFindings(host.node, settings),
      ]
    },
  })
  host.objectToSettings((config) => retryObjections(optionsOf(config, TRAEFIK_SETTINGS), running()))
}

function isHere(address: string): boolean {
  return isLoopback(address) || isOnHost(address)
}
