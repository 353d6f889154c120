import { splitHostPort } from '../../../discovery/health/probes/address.ts'
import type { HostPort } from '../../../discovery/host-port.ts'
import { type Steps, visiting } from '../../../runtime/steps.ts'
import type { Contribution } from '../instance/contribution.ts'
import { type ContributionChanges, Servers } from './changes.ts'

/** An agent takes at most 9 s to stop, and a few to start. */
const RESTART_MS = 20_000
/** How often the port of a copy on a failed node is tried, and how long one connection may take. */
const PROBE_MS = 1000
/** Each probe needs a socket. Further copies on failed nodes lose their traffic at once. */
const PROBED_MAX = 256

/** Whether a TCP port accepts a connection in time. Never rejects. */
export type PortProbe = (port: HostPort, timeoutMs: number) => Promise<boolean>

/** An instance whose agent is away, as it was when it last had traffic. */
interface Kept {
  readonly contribution: Contribution
  /** The port that must answer. Null if the agent has left on purpose, which nothing prolongs. */
  readonly port: HostPort | null
  untilMs: number
  isProbing: boolean
}

/**
 * Keeps the last servers of a load balancer while the agent of their host is away, because containers run on without it. After an
 * orderly stop they stay for the time of a restart. After a failure of the node they stay while their port accepts connections. If
 * the host is gone for good, this does no harm: the alternative is no server at all.
 */
export class Restarts {
  /** By the identity of the instance. */
  readonly #away = new Map<string, Kept>()
  readonly #given = new Servers()
  readonly #probe: PortProbe | undefined
  #lookedAtMs = Number.NEGATIVE_INFINITY
  #dueMs = Number.POSITIVE_INFINITY

  /** Without a probe, nothing is kept of a failed node. */
  constructor(probe?: PortProbe) {
    this.#probe = probe
  }

  /** Notes that the last contributions are still current. True if the last answer of `apply` is out of date all the same. */
  look(nowMs: number): boolean {
    this.#lookedAtMs = nowMs
    return nowMs >= this.#dueMs
  }

  /**
   * The changes without the loss of nodes that have just left or failed, if their load balancers have no other server; and the
   * ends of such delays.
   * @param hasNode null: nothing is kept
   */
  *apply(
    changes: ContributionChanges,
    hasNode: ((name: string) => boolean) | null,
    nowMs: number,
  ): Steps<ContributionChanges> {
    yield* visiting(changes, ([id, next]) => this.#note(id, next, hasNode))
    yield* this.#given.take(changes)
    this.#lookedAtMs = nowMs
    this.#dueMs = Number.POSITIVE_INFINITY
    if (this.#away.size === 0) return changes
    const passed = new Map(changes)
    let probed = 0
    yield* visiting(this.#away, ([id, kept]) => {
      const { contribution, port, untilMs } = kept
      const isOver =
        hasNode === null ||
        untilMs <= nowMs ||
        contribution.servers.keys().some((key) => this.#given.serves(key)) ||
        (port !== null && ++probed > PROBED_MAX)
      passed.set(id, isOver ? this.#given.get(id) : contribution)
      if (isOver) return void this.#away.delete(id)
      this.#dueMs = Math.min(this.#dueMs, port === null ? untilMs : nowMs + PROBE_MS)
      if (port !== null) void this.#prolong(kept, port, nowMs)
    })
    return passed
  }

  /** Begins or ends to keep an instance, by its next contribution. */
  #note(id: string, next: Contribution | undefined, hasNode: ((name: string) => boolean) | null): void {
    const contribution = this.#given.get(id)
    const hasFailed = next?.instance.node.alive === false && !next.instance.node.cordoned
    if (!hasFailed && (next !== undefined || contribution !== undefined)) this.#away.delete(id)
    if (contribution?.excluded !== null || contribution.placement.retries === false) return
    const hasLeft = next === undefined && hasNode?.(contribution.instance.node.record.name) === false
    const port = hasFailed && this.#probe ? directPort(contribution) : null
    // Counted from the last look, so that a node which nobody polls does not bring back what left an hour ago.
    const untilMs = this.#lookedAtMs + RESTART_MS
    if (hasLeft || port !== null) this.#away.set(id, { contribution, port, untilMs, isProbing: false })
  }

  /** A port that has closed does not count again when it opens, because another container may have got it. */
  async #prolong(kept: Kept, port: HostPort, nowMs: number): Promise<void> {
    if (kept.isProbing) return
    kept.isProbing = true
    // The second try is for a lost packet.
    const isOpen = (await this.#probe?.(port, PROBE_MS)) || (await this.#probe?.(port, PROBE_MS))
    kept.untilMs = isOpen ? nowMs + RESTART_MS : Number.NEGATIVE_INFINITY
    kept.isProbing = false
  }
}

/** The first TCP server at the address of the instance or of its node. A tunnel has another address, and ends with its agent. */
function directPort({ servers, instance: { service, node } }: Contribution): HostPort | null {
  const places = [...servers]
    .flatMap(([key, list]) => (key.startsWith('udp.') ? [] : list))
    .flatMap(({ url, address }) => splitHostPort(String(url ?? address).replace(/^\w+:\/\//, '')) ?? [])
  const isTunnel = (host: string): boolean =>
    service.tunnels?.some(({ address }) => address === host) === true
  return (
    places.find(({ host }) => [service.address, node.record.address].includes(host) && !isTunnel(host)) ??
    null
  )
}
