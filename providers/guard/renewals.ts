import type { GuardDeadline, GuardDeadlines, GuardTime, RenewalOrder } from './files.ts'
import { belongsTo, hasPassed, type RunningContainer } from './overdue.ts'
import type { askForRenewal } from './renewal-wire.ts'

interface RenewalsCollaborators {
  readonly ask: typeof askForRenewal
  readonly say: (line: string) => void
}

/** The next host is asked after this time, whether the last one has answered or not. */
const ASK_EVERY_MS = 500
/** After a renewal, the next one is due after this time. */
const RENEW_MS = 1_000
const ANSWER_MS = 5_000

/** Renews the leases of a host in the place of its silent agent, for a limited time. It runs in the guard. `timing.ts` says why that is safe. */
export class GuardRenewals {
  readonly #with: RenewalsCollaborators
  /** By lease, the uptime at which this guard sent the last renewal that was confirmed for `#order`'s session. */
  readonly #sentAtMs = new Map<string, number>()
  #order: RenewalOrder | undefined
  #askedAtMs = Number.NEGATIVE_INFINITY
  #asks = 0
  #isStandingIn = false
  #isAgentSilent = false

  constructor(collaborators: RenewalsCollaborators) {
    this.#with = collaborators
  }

  /** By lease, the uptime of the stop signal that its renewals have earned. */
  get stopTimes(): Readonly<Record<string, number>> {
    const stopMs = this.#order?.stopMs ?? 0
    return Object.fromEntries(this.#sentAtMs.entries().map(([lease, atMs]) => [lease, atMs + stopMs]))
  }

  /** Whether the agent has left a lease of its order without a renewal, as far as the last call of `extend` has seen. */
  get isAgentSilent(): boolean {
    return this.#isAgentSilent
  }

  /** Returns the deadlines as the renewals so far have moved them, and begins the next renewal if it is due. */
  extend(written: GuardDeadlines, running: readonly RunningContainer[], now: GuardTime): GuardDeadlines {
    const order = written.renewal
    for (const lease of this.#sentAtMs.keys())
      if (order?.session !== this.#order?.session || !order?.leases.includes(lease))
        this.#sentAtMs.delete(lease)
    this.#order = order
    this.#isAgentSilent = false
    if (order === undefined) return written
    const leases = { ...written.leases }
    const neglected: string[] = []
    for (const [lease, deadline] of Object.entries(written.leases)) {
      if (!order.leases.includes(lease)) continue
      const moved = this.#moved(lease, deadline, order)
      const silentMs = now.uptimeMs - (deadline.stopAtMs - order.stopMs)
      leases[lease] = moved
      if (silentMs < order.afterMs || hasPassed(moved, now)) continue
      this.#isAgentSilent = true
      // A lease whose containers have ended is better given to another host.
      const isInUse = running.some((each) => belongsTo(each, lease, deadline))
      if (isInUse && silentMs <= order.untilMs) neglected.push(lease)
    }
    if (neglected.length === 0) this.#isStandingIn = false
    else if (this.#isDue(neglected, now)) this.#renew(order, now)
    return { ...written, leases }
  }

  #moved(lease: string, deadline: GuardDeadline, { stopMs, killMs }: RenewalOrder): GuardDeadline {
    const sentAtMs = this.#sentAtMs.get(lease) ?? Number.NEGATIVE_INFINITY
    if (sentAtMs + stopMs <= deadline.stopAtMs) return deadline
    return { ...deadline, stopAtMs: sentAtMs + stopMs, killAtMs: sentAtMs + killMs }
  }

  #isDue(leases: readonly string[], { uptimeMs }: GuardTime): boolean {
    const isOld = (lease: string): boolean => uptimeMs - (this.#sentAtMs.get(lease) ?? 0) >= RENEW_MS
    return uptimeMs - this.#askedAtMs >= ASK_EVERY_MS && leases.some(isOld)
  }

  #renew(order: RenewalOrder, { uptimeMs: sentAtMs }: GuardTime): void {
    const peer = order.peers[this.#asks++ % order.peers.length]
    this.#askedAtMs = sentAtMs
    if (peer === undefined) return
    this.#with.ask(order, peer, AbortSignal.timeout(ANSWER_MS)).then(
      (held) => {
        if (order.session !== this.#order?.session || held.length === 0) return
        for (const lease of held)
          this.#sentAtMs.set(lease, Math.max(sentAtMs, this.#sentAtMs.get(lease) ?? 0))
        if (!this.#isStandingIn) this.#with.say(`renewing ${held.join(', ')}, as the agent does not`)
        this.#isStandingIn = true
      },
      () => {
        // The next host is asked in a moment. If none answers, the deadlines pass.
      },
    )
  }
}
