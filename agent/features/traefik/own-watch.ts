import { coarseTimers } from '../../../runtime/coarse-timers.ts'
import { fixedDelayLoop } from '../../../runtime/loop.ts'
import { isLoopback } from '../../config/host-port.ts'
import type { Host } from '../../contract/host.ts'
import type { Part } from '../../process/parts.ts'
import type { OwnTraefik } from './own-traefik.ts'
import { isTraefik } from './poller.ts'
import type { Pollers } from './pollers.ts'

const LOOK_MS = 1000
/** How often the others are asked about a Traefik that has gone silent here. */
const ASK_MS = 30_000

/**
 * Keeps up to date whether this host has a Traefik that should poll this agent. Its container shows that before its first poll.
 * One that has gone silent may have been pointed at another agent, which only that one knows.
 */
export function watchOwnTraefik(host: Host, own: OwnTraefik, pollers: Pollers): Part {
  const { node, clock, views, log } = host
  let silentSince: number | null = null
  const pollsElsewhere = async (): Promise<boolean> => {
    const { pollers: all } = await pollers.ask()
    // Agents that share a host cannot tell whose Traefik polls them.
    const address = host.catalog.local.record().address
    return all.some(
      (poller) =>
        poller.node !== node &&
        poller.address === address &&
        poller.status === 200 &&
        poller.agoMs < ASK_MS &&
        isTraefik(poller.userAgent) &&
        !isLoopback(address),
    )
  }
  const loop = fixedDelayLoop(LOOK_MS, {
    timers: coarseTimers,
    step: async () => {
      if (own.routes()?.state !== 'none') silentSince = null
      else silentSince ??= clock.now()
      if (silentSince !== null && clock.now() - silentSince >= ASK_MS) {
        silentSince = null
        if (await pollsElsewhere()) own.expect(false)
      }
      own.look()
      // Once this host is off, the others know from this that a Traefik is missing.
      host.meta.set({ proxy: own.routes() === null ? null : '1' }, true)
      const containers = own.routes() === null ? (views.docker?.().containers ?? []) : []
      if (containers.some(({ state, traefik }) => state === 'running' && traefik?.pollsOwnHost))
        own.expect(true)
    },
    failed: (err) => log.error({ err }, 'looking at the Traefik of this host failed'),
  })
  return { start: async () => loop.start(), stop: () => loop.stop().then(() => own.look()) }
}
