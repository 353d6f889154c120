import { bootIdOf } from '../../../runtime/boot-id.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Host } from '../../contract/host.ts'
import { explained } from '../../findings/finding.ts'
import { PUBLIC_DNS_SETTINGS } from '../public-dns/settings.ts'
import { finding } from './codes.ts'
import { RebootConditions } from './conditions.ts'
import { setUpDrills } from './drill/part.ts'
import { RebootLock } from './reboot-lock.ts'
import { addRebootRoutes } from './routes.ts'
import { setUpShutdown } from './shutdown/part.ts'

/** Two polls of a Traefik with its default interval. */
const PROXY_PAUSE_MS = 10_000

/** Lets this node take the reboot lock, and finishes what a reboot has interrupted. */
export function setUp(host: Host): void {
  const { node } = host
  const conditions = new RebootConditions({
    ...host,
    catalog: host.catalog.store,
    knowsContainers: () => host.views.docker?.().engine.connected === true,
  })
  const options = {
    bootId: bootIdOf(process.env),
    get pauseMs(): number {
      return PROXY_PAUSE_MS + (optionsOf(host.config(), PUBLIC_DNS_SETTINGS)?.ttlSeconds ?? 0) * 1000
    },
  }
  const lock = new RebootLock(options, { ...host, conditions })
  addRebootRoutes(host.routes, lock)
  // After a timer has begun the reboot, nobody else would tell that it was not finished.
  host.findings.add({
    async find() {
      const reasons = await lock.overdue()
      const texts = explained(`${node} stays drained after its reboot`, reasons.join('; '))
      return reasons.length === 0 ? [] : [finding('reboot-unfinished', { node, ...texts })]
    },
  })
  host.run('the reboot lock', lock)
  setUpDrills(host, conditions)
  setUpShutdown(host, conditions)
}
