import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import type { Catalog } from '../../../discovery/catalog/types.ts'
import { wishesOf } from '../../../discovery/catalog/wishes.ts'
import type { Membership } from '../../../discovery/membership/types.ts'
import type { Timer, Timers } from '../../../runtime/clock.ts'
import { isIn, LOOPBACK_RANGE, parseRange } from '../addresses.ts'
import { resetEnd } from '../bytes/splice.ts'
import { type Copy, type Dialer, mainPort } from '../dialer.ts'
import type { LocalListeners, Receiver } from '../listeners.ts'
import type { ReachMetrics } from '../metrics.ts'
import type { ReachOptions } from '../options.ts'
import type { Line } from '../traffic.ts'
import type { Claim, Claims } from './claims.ts'
import { firstLine } from './first-line.ts'

interface EntrancesCollaborators {
  readonly options: () => ReachOptions
  readonly catalog: Pick<Catalog, 'instances'>
  readonly membership: Pick<Membership, 'get' | 'local' | 'rttMs'>
  readonly claims: Pick<Claims, 'current'>
  readonly listeners: Pick<LocalListeners, 'set'>
  readonly dialer: Pick<Dialer, 'dial'>
  readonly clock: Timers
  readonly metrics: ReachMetrics
}

/** The name under which tunnels use the listeners. */
export const TUNNEL_LISTENERS = 'tunnels'
const CONNECT_MS = 5_000
/** As long as Traefik waits for a direct server, and counted from when the answer could be here. */
const PATIENCE_MS = 400
const SPARES_MAX = 3
/** An address that two tunnels had stays closed until Traefik has surely dropped the one that moved. */
const DISPUTED_MS = 5_000

/** The caller's end of tunnels: a listener for each tunnel of each living node. */
export class Entrances {
  readonly #with: EntrancesCollaborators
  /** Until when an address stays closed. */
  readonly #disputed = new Map<string, number>()
  #timer: Timer | null = null

  constructor(collaborators: EntrancesCollaborators) {
    this.#with = collaborators
  }

  /** Brings the listeners in line with the catalog. Without one a client is refused at once, and Traefik tries another server. */
  update(): void {
    const { claims, listeners, clock, options } = this.#with
    // During a change of the range, owners move one after the other.
    const ranges = [options().range, parseRange(LOOPBACK_RANGE)]
    const nowMs = clock.now()
    for (const [address, untilMs] of this.#disputed) if (untilMs <= nowMs) this.#disputed.delete(address)
    const wanted = new Map<string, Receiver>()
    for (const [address, all] of claims.current()) {
      const [claim, rival] = all.filter(({ node }) => node.alive)
      if (rival !== undefined) this.#disputed.set(address, nowMs + DISPUTED_MS)
      if (claim === undefined || this.#disputed.has(address) || !ranges.some((range) => isIn(range, address)))
        continue
      const { port, retryPort } = claim.tunnel
      wanted.set(`${address}:${port}`, (client) => this.#connect(client, claim, []))
      if (retryPort !== undefined)
        wanted.set(`${address}:${retryPort}`, (client) => this.#connect(client, claim, this.#spares(claim)))
    }
    listeners.set(TUNNEL_LISTENERS, wanted)
    this.#timer?.cancel()
    this.#timer = this.#disputed.size === 0 ? null : clock.after(DISPUTED_MS, () => this.update())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #connect(client: Socket, claim: Claim, spares: Iterable<Copy>): void {
    const { dialer, membership, clock, metrics } = this.#with
    const rttMs = membership.rttMs(membership.local().id, claim.node.record.id) ?? 0
    const { containerPort } = claim.tunnel
    // Copies outside containers each have a port of their own.
    const port = containerPort === mainPort(claim.service) ? undefined : containerPort
    const dial = (copy: Copy, signal: AbortSignal): Promise<Line> => dialer.dial(copy, signal, port)
    const times = { patienceMs: PATIENCE_MS + rttMs, limitMs: CONNECT_MS }
    void firstLine(claim, spares, { dial, clock, ...times }).then((won) => {
      if (won === null) return resetEnd(client)
      if (won.copy !== claim) metrics.retries.inc()
      won.line.join(client)
    })
  }

  /**
   * The copies that Traefik would try if it knew that this one cannot be connected. It does not, because the listener has accepted.
   * Equal labels put them into the same load balancer. They are looked up only when one is needed.
   */
  *#spares({ node, service }: Claim): Iterable<Copy> {
    const { catalog, membership } = this.#with
    const routing = routingOf(service)
    const others = catalog
      .instances(service.name)
      .filter(
        (copy) =>
          copy.status !== 'critical' &&
          !copy.node.cordoned &&
          (copy.node.record.id !== node.record.id || copy.service.id !== service.id) &&
          isDeepStrictEqual(routingOf(copy.service), routing),
      )
    const ranked = others.map((copy) => {
      const isDoubtful =
        copy.node.record.id === node.record.id || membership.get(copy.node.record.id)?.status === 'suspect'
      return { copy, rank: Number(isDoubtful) + Math.random() }
    })
    for (const { copy } of ranked.sort((a, b) => a.rank - b.rank).slice(0, SPARES_MAX)) yield copy
  }
}

function routingOf(service: Copy['service']): ReadonlyMap<string, string> {
  return new Map(
    wishesOf(service)
      .entries()
      .filter(([label]) => /^(traefik|constellation)\./.test(label)),
  )
}
